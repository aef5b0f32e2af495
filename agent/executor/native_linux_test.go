package executor_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/klauspost/compress/zstd"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// newNativePool returns a pool with two slots, and its folder of environments.
func newNativePool(t testing.TB) (p *executor.Pool, environments string) {
	if err := exec.Command("unshare", "--map-root-user", "--pid", "--fork", "--mount-proc", "true").Run(); err != nil {
		testenv.Missing(t, "user namespaces: %v", err)
	}
	environments = t.TempDir()
	p = executor.NewPool(executor.Options{
		Slots: 2, Scratch: t.TempDir(), Environments: environments, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	t.Cleanup(p.Close)
	return p, environments
}

func nativeProgram() *executor.Program {
	return &executor.Program{Runtime: executor.RuntimeNative, Memory: 256 << 20}
}

// programWithPackage returns a program with one conda package that contains the given files.
func programWithPackage(t *testing.T, files map[string]string) *executor.Program {
	var b bytes.Buffer
	outer := zip.NewWriter(&b)
	for part, files := range map[string]map[string]string{"info": {"info/index.json": `{"name": "tool", "version": "1"}`}, "pkg": files} {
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
	prog, f := nativeProgram(), verifiedInput(t, "", b.String())
	prog.Packages = []executor.Package{{Name: "tool-1-0.conda", Source: f.Source, Blob: jobs.Blob{Digest: f.Digest, Size: f.Size}}}
	return prog
}

func TestNativeResultFromADamagedFileIsRefused(t *testing.T) {
	text := strings.Repeat("0123456789", 100_000)
	for name, place := range placements {
		t.Run(name, func(t *testing.T) {
			p, _ := newNativePool(t)
			prog, f, u := nativeProgram(), verifiedInput(t, "data", text), unit("cksum", "data")
			if strings.HasSuffix(name, "stdin") {
				u = unit("cksum")
			}
			place(f, prog, u)
			want := succeed(t, p, prog, u)
			zeroSector(t, f.Source)
			expectDamageFound(t, p, prog, u, "damaged")
			refetch(t, f.Source, text)
			if got := succeed(t, p, prog, u); got != want {
				t.Errorf("after the repair: %q, want %q", got, want)
			}
		})
	}
}

func TestIdleSandboxesDoNotKeepADamagedFile(t *testing.T) {
	p, _ := newNativePool(t)
	prog := nativeProgram()
	prog.Inputs = []executor.File{verifiedInput(t, "data", "intact")}
	outer := unit("echo")
	outer.Output = func([]byte, bool) { succeed(t, p, prog, unit("true")) } // needs a second sandbox
	succeed(t, p, prog, outer)
	zeroSector(t, prog.Inputs[0].Source)
	expectDamageFound(t, p, prog, unit("grep", "intact", "data"), "input data")
	refetch(t, prog.Inputs[0].Source, "intact")
	succeed(t, p, prog, unit("grep", "intact", "data"))
}

func TestNativeCheckpointFromADamagedFileIsRefused(t *testing.T) {
	p, _ := newNativePool(t)
	prog := nativeProgram()
	prog.Inputs = []executor.File{verifiedInput(t, "data", "intact")}
	u := unit("sh", "-c", `[ -e /checkpoint/data ] && exit; echo; until [ -e $GRID_STOP ]; do sleep 0.01; done; cp data /checkpoint; exit 85`)
	now := make(chan struct{})
	damage := sync.OnceFunc(func() {
		zeroSector(t, prog.Inputs[0].Source)
		close(now)
	})
	u.Now, u.Folder, u.Output = now, t.TempDir(), func([]byte, bool) { damage() }
	u.Save = func(executor.Checkpoint) { t.Error("the checkpoint was saved") }
	expectDamageFound(t, p, prog, u, "input data")
	if left, err := os.ReadDir(u.Folder); err != nil || len(left) > 0 {
		t.Errorf("files are left: %v, %v", left, err)
	}
}

func TestEnvironmentDamagedDuringAJobIsReinstalled(t *testing.T) {
	for name, test := range map[string]struct {
		damage func(*testing.T, string)
		script string
	}{
		"deleted":            {func(t *testing.T, path string) { must(t, os.Remove(path)) }, "grep intact /env/library"},
		"overwritten":        {zeroSector, "grep intact /env/library"},
		"deleted, tolerated": {func(t *testing.T, path string) { must(t, os.Remove(path)) }, "grep intact /env/library || sleep 2"},
	} {
		t.Run(name, func(t *testing.T) {
			p, environments := newNativePool(t)
			prog, u := programWithPackage(t, map[string]string{"library": "intact"}), unit("sh", "-c", test.script)
			succeed(t, p, prog, u)
			files, err := filepath.Glob(environments + "/*/*/library")
			must(t, err)
			test.damage(t, files[0])
			expectDamageFound(t, p, prog, u, "installed packages are damaged")
			if got := succeed(t, p, prog, u); got != "intact\n" {
				t.Errorf("after the reinstallation: %q", got)
			}
			if r := mustRun(t, p, prog, unit("false")); r.Failure.Kind != jobs.FailureExit {
				t.Errorf("a unit's own failure became %v", r.Failure)
			}
		})
	}
}

func TestDamagedPackageIsNotTheJobsFault(t *testing.T) {
	p, _ := newNativePool(t)
	prog := programWithPackage(t, map[string]string{"library": "intact"})
	zeroSector(t, prog.Packages[0].Source)
	if err := p.Prepare(t.Context(), prog); !errors.Is(err, executor.ErrSource) {
		t.Errorf("error %v", err)
	}
}

func TestPackagesAreFetchedOnlyForAnInstallation(t *testing.T) {
	p, environments := newNativePool(t)
	prog, fetches := programWithPackage(t, map[string]string{"bin/tool": "#!/bin/sh\n"}), 0
	packages := prog.Packages
	prog.Command, prog.Packages = "tool", []executor.Package{{Name: packages[0].Name, Blob: packages[0].Blob}}
	prog.FetchPackages = func(context.Context) ([]executor.Package, error) {
		fetches++
		return packages, nil
	}
	prepare := func(when string, wasInstalled bool, wantFetches int) {
		t.Helper()
		installed := p.IsInstalled(prog.Packages)
		if err := p.Prepare(t.Context(), prog); err != nil || installed != wasInstalled || fetches != wantFetches {
			t.Fatalf("%s: installed before: %v, %d fetches, error %v", when, installed, fetches, err)
		}
	}
	prepare("first job", false, 1)
	prepare("second job", true, 1)
	files, err := filepath.Glob(environments + "/*/*/bin/tool")
	must(t, err)
	must(t, os.Remove(files[0]))
	prepare("after damage", true, 2)
}

// TestHintWithoutUserNamespaces runs itself again in a user namespace that may not create further ones.
func TestHintWithoutUserNamespaces(t *testing.T) {
	const inNamespace = "EXECUTOR_TEST_IN_NAMESPACE"
	p, _ := newNativePool(t)
	if os.Getenv(inNamespace) == "" {
		cmd := exec.Command("unshare", "--map-root-user", os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), inNamespace+"=1")
		if out, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS")) {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	// The limit must never be set for the whole machine, whose namespace maps all users.
	users, err := os.ReadFile("/proc/self/uid_map")
	must(t, err)
	if !bytes.HasSuffix(users, []byte(" 1\n")) {
		t.Fatalf("not in the test's user namespace: %s", users)
	}
	must(t, os.WriteFile("/proc/sys/user/max_user_namespaces", []byte("0"), 0))

	_, runErr := p.Run(t.Context(), nativeProgram(), &executor.Unit{Args: []string{"true"}})
	installErr := p.Prepare(t.Context(), programWithPackage(t, map[string]string{"file": "text"}))
	for _, err := range []error{runErr, installErr} {
		if hint := jobs.HintOf(err); !strings.Contains(hint, "user namespaces") {
			t.Errorf("the error %q has the hint %q", err, hint)
		}
	}
}
