package sandbox_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
)

// packagedProgram returns a program with one conda package, whose command "tool" prints what the post-link script printed.
func packagedProgram(t *testing.T, postLink string) *executor.Program {
	var b bytes.Buffer
	outer := zip.NewWriter(&b)
	for part, files := range map[string]map[string]string{
		"info": {"info/index.json": `{"name": "tool", "version": "1"}`, "info/paths.json": `{"paths": []}`},
		"pkg": {
			"bin/tool": "#!/bin/sh\ntest ! -w /env && cat /env/stamp", "bin/.tool-post-link.sh": "(" + postLink + ") >$PREFIX/stamp",
			"ballast": strings.Repeat("x", 1<<20),
		},
	} {
		entry, err := outer.Create(part + "-tool-1-0.tar.zst")
		must(t, err)
		compressed, err := zstd.NewWriter(entry)
		must(t, err)
		archive := tar.NewWriter(compressed)
		for name, text := range files {
			must(t, archive.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(text))}))
			_, err := io.WriteString(archive, text)
			must(t, err)
		}
		must(t, errors.Join(archive.Close(), compressed.Close()))
	}
	must(t, outer.Close())
	prog, file := program(), input(t, "", b.String())
	prog.Command = "tool"
	prog.Packages = []executor.Package{{Name: "tool-1-0.conda", Source: file.Source, Blob: jobs.Blob{Digest: jobs.DigestOf(b.Bytes()), Size: file.Size}}}
	return prog
}

func TestEnvironmentIsInstalledOnceAndRepaired(t *testing.T) {
	o := executor.Options{Environments: t.TempDir()}
	prog := packagedProgram(t, "uname -n; date +%s%N")
	stamp := func() string {
		r := run(t, newPool(t, o), prog, command("tool"))
		if !bytes.HasPrefix(r.Outcome.Stdout, []byte("sandbox\n")) {
			t.Fatalf("stdout %q, stderr %q, failure %v", r.Outcome.Stdout, r.Outcome.Stderr, r.Failure)
		}
		return string(r.Outcome.Stdout)
	}
	first := stamp()
	if stamp() != first {
		t.Error("the packages were installed twice")
	}
	files, err := filepath.Glob(o.Environments + "/*/*/stamp")
	must(t, err)
	must(t, os.WriteFile(files[0], make([]byte, len(first)), 0o600))
	if stamp() == first {
		t.Error("the damaged environment was not installed again")
	}
}

func TestInstallationObeysThePool(t *testing.T) {
	p := newPool(t, executor.Options{Slots: 2, Environments: t.TempDir()})
	const quota = 3 << 19 // room for one environment
	p.SetEnvironmentQuota(func() int64 { return quota })
	must(t, p.Allow(0))
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := p.Prepare(ctx, packagedProgram(t, ":")); !errors.Is(err, context.DeadlineExceeded) || p.EnvironmentBytes() != 0 {
		t.Errorf("with the owner present: %v, %d bytes", err, p.EnvironmentBytes())
	}
	must(t, p.Allow(2))
	expectFailure(t, run(t, p, packagedProgram(t, "echo broken >&2; false"), command("tool")), jobs.FailureInput, "broken")
	for _, name := range []string{"first", "second"} { // the first one's idle sandbox has to make room
		expect(t, p, packagedProgram(t, "echo "+name), command("tool"), name+"\n")
		if n := p.EnvironmentBytes(); n < 1<<20 || n > quota {
			t.Errorf("environments take %d bytes", n)
		}
	}
	p.SetEnvironmentQuota(func() int64 { return 1 << 19 })
	if err := p.Prepare(t.Context(), packagedProgram(t, ":")); jobs.KindOf(err) != jobs.Exhausted {
		t.Errorf("beyond the quota: %v", err)
	}
}
