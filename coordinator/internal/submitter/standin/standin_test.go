package standin

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"errors"
	"flag"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

var update = flag.Bool("update", false, "rebuild the packages from the scripts")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// contents returns the files that each package must have.
func contents(t *testing.T) map[string]map[string]string {
	tool, toolErr := os.ReadFile("tool.sh")
	source, sourceErr := os.ReadFile("source.sh")
	must(t, errors.Join(toolErr, sourceErr))
	tools := map[string]string{"info/index.json": `{"name": "idlegrid-tools", "version": "1"}`}
	for name := range strings.FieldsSeq("uv pixi conda mamba micromamba") {
		tools["bin/"+name] = string(tool)
	}
	return map[string]map[string]string{Tools: tools, Source: {
		"info/index.json":                    `{"name": "idlegrid-source", "version": "1"}`,
		"etc/conda/env_vars.d/idlegrid.json": `{"BASH_ENV": "/env/etc/idlegrid/source.sh"}`,
		"etc/idlegrid/source.sh":             string(source),
	}}
}

func pack(t *testing.T, name string, files map[string]string) []byte {
	var data bytes.Buffer
	archive := zip.NewWriter(&data)
	for _, kind := range []string{"info", "pkg"} {
		member, err := archive.CreateHeader(&zip.FileHeader{Name: kind + "-" + strings.TrimSuffix(name, ".conda") + ".tar.zst"})
		must(t, err)
		compressed, err := zstd.NewWriter(member)
		must(t, err)
		entries := tar.NewWriter(compressed)
		for _, path := range slices.Sorted(maps.Keys(files)) {
			if strings.HasPrefix(path, "info/") == (kind == "info") {
				must(t, entries.WriteHeader(&tar.Header{Name: path, Mode: 0o755, Size: int64(len(files[path]))}))
				_, err := io.WriteString(entries, files[path])
				must(t, err)
			}
		}
		must(t, errors.Join(entries.Close(), compressed.Close()))
	}
	must(t, archive.Close())
	return data.Bytes()
}

func unpack(t *testing.T, name string) map[string]string {
	archive, err := zip.OpenReader(name)
	must(t, err)
	defer archive.Close()
	files := map[string]string{}
	for _, member := range archive.File {
		compressed, err := member.Open()
		must(t, err)
		decoder, err := zstd.NewReader(compressed, zstd.WithDecoderConcurrency(1))
		must(t, err)
		entries := tar.NewReader(decoder)
		for header, err := entries.Next(); !errors.Is(err, io.EOF); header, err = entries.Next() {
			must(t, err)
			text, err := io.ReadAll(entries)
			must(t, err)
			files[header.Name] = string(text)
		}
	}
	return files
}

func TestPackagesHaveTheScripts(t *testing.T) {
	for name, files := range contents(t) {
		if *update {
			must(t, os.WriteFile(name, pack(t, name, files), 0o600))
		}
		if !maps.Equal(unpack(t, name), files) {
			t.Errorf("%s is out of date: run go test -update, and note in the changelog that seeds change", name)
		}
	}
}
