package sandbox_test

import (
	"context"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// These tests run real sandboxes through executor.Pool.

func TestMain(m *testing.M) {
	executor.Main()
	if len(os.Args) > 2 && os.Args[1] == "helper" {
		os.Exit(helperMain(os.Args[2], os.Args[3:]))
	}
	os.Exit(m.Run())
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// namespacesWork does not use the code under test, so that a broken sandbox fails tests instead of skipping them.
var namespacesWork = sync.OnceValue(func() error {
	return exec.Command("unshare", "--map-root-user", "--pid", "--fork", "--mount-proc", "true").Run()
})

func newPool(t testing.TB, o executor.Options) *executor.Pool {
	t.Helper()
	if err := namespacesWork(); err != nil {
		testenv.Missing(t, "user namespaces: %v", err)
	}
	if o.Scratch == "" {
		o.Scratch = t.TempDir()
	}
	o.Log = slog.New(slog.NewTextHandler(t.Output(), nil))
	p := executor.NewPool(o)
	t.Cleanup(func() {
		p.Close()
		if left, _ := filepath.Glob(o.Scratch + "/idlegrid-units-*"); len(left) > 0 {
			t.Errorf("working files are left: %v", left)
		}
	})
	return p
}

// withAndWithoutCgroup runs a test with both ways to supervise a process tree.
func withAndWithoutCgroup(t *testing.T, slots int, test func(*testing.T, *executor.Pool)) {
	t.Run("signals", func(t *testing.T) { test(t, newPool(t, executor.Options{Slots: slots})) })
	t.Run("cgroup", func(t *testing.T) { test(t, newPool(t, executor.Options{Slots: slots, Cgroup: newCgroup(t)})) })
}

func newCgroup(t *testing.T) string {
	for _, mount := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		if _, err := os.Stat(mount + "/cgroup.subtree_control"); err != nil {
			continue
		}
		if dir, err := os.MkdirTemp(mount, "idlegrid-test-"); err == nil {
			t.Cleanup(func() { must(t, os.Remove(dir)) })
			return dir
		}
	}
	testenv.Root(t)
	testenv.Missing(t, "cannot create a cgroup v2")
	return ""
}

func program(inputs ...executor.File) *executor.Program {
	return &executor.Program{Runtime: executor.RuntimeNative, Memory: 256 << 20, Inputs: inputs}
}

// input returns a file as the blob store keeps it: private and not executable.
func input(t testing.TB, path, content string) executor.File {
	source := filepath.Join(t.TempDir(), "blob")
	must(t, os.WriteFile(source, []byte(content), 0o600))
	return executor.File{Path: path, Source: source, Size: int64(len(content))}
}

func command(args ...string) *executor.Unit { return &executor.Unit{Args: args, Timeout: time.Minute} }

func shell(script string) *executor.Unit { return command("bash", "-ec", script) }

func run(t testing.TB, p *executor.Pool, prog *executor.Program, u *executor.Unit) executor.Result {
	t.Helper()
	r, err := p.Run(t.Context(), prog, u)
	must(t, err)
	return r
}

// expect runs a unit that must succeed with the given standard output.
func expect(t testing.TB, p *executor.Pool, prog *executor.Program, u *executor.Unit, stdout string) executor.Result {
	t.Helper()
	r := run(t, p, prog, u)
	if r.Failure.Failed() || string(r.Outcome.Stdout) != stdout {
		t.Fatalf("%q: failure %v, stderr %q, stdout %q, want %q", u.Args, r.Failure, r.Outcome.Stderr, r.Outcome.Stdout, stdout)
	}
	return r
}

func expectFailure(t *testing.T, r executor.Result, kind jobs.FailureKind, text string) {
	t.Helper()
	if r.Failure.Kind != kind || !strings.Contains(r.Failure.Text, text) {
		t.Errorf("failure %v with stderr %.200q, want %v with %q", r.Failure, r.Outcome.Stderr, kind, text)
	}
}

// background starts a unit. The returned function cancels it and returns what Run returned.
func background(t *testing.T, p *executor.Pool, prog *executor.Program, u *executor.Unit) func() (executor.Result, error) {
	ctx, cancel := context.WithCancel(t.Context())
	wait := sync.OnceValues(func() (executor.Result, error) { return p.Run(ctx, prog, u) })
	go wait()
	return func() (executor.Result, error) {
		cancel()
		return wait()
	}
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timeout: %s", what)
		}
	}
}

// TestUnprivileged repeats this package's tests as an ordinary user with the working files on a disk. The other tests
// usually keep them in memory.
func TestUnprivileged(t *testing.T) {
	testenv.Slow(t)
	dir, err := os.MkdirTemp("/var/tmp", "idlegrid-test-") // a real disk, as agents have
	must(t, err)
	defer os.RemoveAll(dir)
	self, err := os.Executable()
	must(t, err)
	must(t, exec.Command("install", self, dir+"/test").Run())
	cmd := exec.Command(dir+"/test", "-test.run=^Test", "-test.skip=^TestUnprivileged$")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "TMPDIR="+dir, "GOTMPDIR=")
	if os.Geteuid() == 0 {
		const nobody = 65534
		must(t, os.Chown(dir, nobody, nobody))
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
