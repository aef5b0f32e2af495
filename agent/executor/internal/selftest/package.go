// Package selftest has the two halves of the test that predicts whether real jobs work in this machine's sandbox: two small conda
// packages, and a probe that runs as a unit and tries what ordinary programs do.
package selftest

import (
	"archive/tar"
	"archive/zip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/klauspost/compress/zstd"

	"idlegrid/agent/executor/internal/conda"
)

// ProgramOutput is what the package's program prints.
const ProgramOutput = "started"

const (
	program           = "idlegrid-selftest"
	activatedVariable = "IDLEGRID_SELFTEST"
	activatedValue    = "activated"
	linkedFile        = "linked"
)

// WritePlainPackage creates a .conda package with a program and a declared variable. Installing it needs no shell.
func WritePlainPackage(path string) error {
	code, err := programCode()
	if err != nil {
		return err
	}
	return writePackage(path, map[string][]byte{
		programFile: code,
		"etc/conda/env_vars.d/" + program + ".json": []byte(`{"` + activatedVariable + `": "` + activatedValue + `"}`),
	})
}

// WriteScriptPackage creates a .conda package with a post-link script and an activation script.
func WriteScriptPackage(path string) error { return writePackage(path, scriptFiles) }

// CheckScripts returns an error unless both scripts of WriteScriptPackage have run in an installed environment.
func CheckScripts(prefix string) error {
	if _, err := os.Lstat(filepath.Join(prefix, linkedFile)); err != nil {
		return fmt.Errorf("the post-link script had no effect: %w", err)
	}
	variables, err := conda.Variables(prefix)
	if err == nil && !slices.Contains(variables, activatedVariable+"="+activatedValue) {
		return errors.New("the activation script had no effect")
	}
	return err
}

func writePackage(path string, payload map[string][]byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	archive := zip.NewWriter(f)
	info := map[string][]byte{"info/index.json": []byte(`{"name": "` + program + `", "version": "1"}`)}
	return errors.Join(writeMember(archive, "info", info), writeMember(archive, "pkg", payload), archive.Close(), f.Close())
}

func writeMember(archive *zip.Writer, kind string, files map[string][]byte) error {
	member, err := archive.CreateHeader(&zip.FileHeader{Name: kind + "-" + program + ".tar.zst", Method: zip.Store})
	if err != nil {
		return err
	}
	const window = 1 << 16 // keeps the agent's memory small
	compressed, err := zstd.NewWriter(member, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window))
	if err != nil {
		return err
	}
	return errors.Join(writeTar(compressed, files), compressed.Close())
}

func writeTar(w io.Writer, files map[string][]byte) error {
	archive := tar.NewWriter(w)
	for name, content := range files {
		if err := archive.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))}); err != nil {
			return err
		}
		if _, err := archive.Write(content); err != nil {
			return err
		}
	}
	return archive.Close()
}
