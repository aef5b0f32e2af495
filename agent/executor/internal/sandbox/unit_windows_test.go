package sandbox_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
)

// These tests ship their own executable as a job's program. Under wine they need the build tag unconfined.

func TestMain(m *testing.M) {
	executor.Main()
	if len(os.Args) > 2 && os.Args[1] == "helper" {
		if err := helperMain(os.Args[2], os.Args[3:]); err != nil {
			panic(err)
		}
		return
	}
	os.Exit(m.Run())
}

func helperMain(action string, args []string) error {
	switch action {
	case "files":
		names, _ := filepath.Glob("*")
		text, _ := os.ReadFile("data/a.txt")
		stdin, _ := io.ReadAll(os.Stdin)
		fmt.Printf("%q %s %s %s", args, names, text, stdin)
		return errors.Join(os.WriteFile("data/a.txt", []byte("changed"), 0o600), os.WriteFile("new", []byte("result"), 0o400))
	case "checkpoint":
		state := filepath.Join(os.Getenv("GRID_CHECKPOINT"), "state")
		text, _ := os.ReadFile(state)
		if fmt.Printf("%s", text); len(text) < 2 && os.WriteFile(state, append(text, 'x'), 0o600) == nil {
			os.Exit(85)
		}
	case "solve":
		return solve()
	case "iterate":
		return iterate()
	case "list":
		dir, err := os.Open(args[0])
		if err != nil {
			return err
		}
		names, err := dir.Readdirnames(0)
		fmt.Print(names)
		return errors.Join(err, dir.Close())
	case "expand":
		fmt.Print(os.ExpandEnv(args[0]))
	case "create":
		for _, name := range args {
			name = os.ExpandEnv(name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, nil, 0o600)); err != nil {
				return err
			}
		}
	case "blocked":
		os.Exit(0xc0e90002)
	case "desktop":
		return printDesktop()
	case "crash":
		os.Exit(0xc0000005)
	case "vandal":
		return os.Remove(os.Getenv("GRID_CHECKPOINT"))
	default:
		return subprocessHelper(action, args)
	}
	return nil
}

// subprocessHelper has the actions that start a subprocess, or run as one.
func subprocessHelper(action string, args []string) error {
	switch action {
	case "parent", "orphan":
		child := exec.Command(os.Args[0], "helper", "tick")
		child.Stdin, child.Stdout, child.Stderr = os.Stdin, os.Stdout, os.Stderr
		if action == "orphan" {
			return child.Start()
		}
		return child.Run()
	case "detach":
		return exec.Command(os.Args[0], append([]string{"helper"}, args...)...).Start()
	case "late":
		time.Sleep(2 * time.Second)
		return os.WriteFile("late", []byte("result"), 0o600)
	case "tick":
		if err := os.WriteFile(filepath.Join(os.Getenv("TMPDIR"), fmt.Sprint("pid-", os.Getpid())), nil, 0o600); err != nil {
			return err
		}
		f, err := os.Create(filepath.Join(os.Getenv("TMPDIR"), "ticks"))
		for ; err == nil; time.Sleep(5 * time.Millisecond) {
			_, err = f.WriteString("x")
		}
		return err
	}
	return nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// setUp fails the test if files are left at its end, as they are if a process survives.
func setUp(t *testing.T) (pool *executor.Pool, prog *executor.Program, scratch string) {
	scratch = t.TempDir()
	pool = executor.NewPool(executor.Options{Slots: 1, Scratch: scratch, Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	t.Cleanup(func() {
		pool.Close()
		if left, _ := filepath.Glob(scratch + "/idlegrid-units-*"); len(left) > 0 {
			t.Errorf("working files are left: %v", left)
		}
	})
	self, err := os.Executable()
	must(t, err)
	code, err := os.ReadFile(self)
	must(t, err)
	self = filepath.Join(t.TempDir(), "blob")
	must(t, os.WriteFile(self, code, 0o600))
	data := filepath.Join(t.TempDir(), "blob")
	must(t, os.WriteFile(data, []byte("input"), 0o600))
	return pool, &executor.Program{
		Runtime: executor.RuntimeNative, Memory: 512 << 20, Command: "./sim.exe", Stdin: data,
		Inputs: []executor.File{{Path: "sim.exe", Source: self, Size: int64(len(code))}, {Path: "data/a.txt", Source: data, Size: 5}},
	}, scratch
}

func helper(args ...string) *executor.Unit {
	return &executor.Unit{Args: append([]string{"./sim.exe", "helper"}, args...), Timeout: 2 * time.Minute}
}

func TestUnits(t *testing.T) {
	pool, prog, _ := setUp(t)
	must(t, pool.CheckNative(t.Context(), true))
	for _, c := range []struct {
		args            []string
		result, failure string
	}{
		{[]string{"files", `a "b" & ü\`}, `["a \"b\" & ü\\"] [data sim.exe] input input data/a.txt=changed new=result`, ""},
		{[]string{"crash"}, "", "0xc0000005"},
		{[]string{"blocked"}, "", "application control"},
		{[]string{"vandal"}, "", "deleted or replaced its checkpoint folder"},
		{[]string{"checkpoint"}, "xx", ""},
		{[]string{"detach", "late"}, " late=result", ""},
		{[]string{"files"}, "[] [data sim.exe] input input data/a.txt=changed new=result", ""},
	} {
		r, err := pool.Run(t.Context(), prog, helper(c.args...))
		must(t, err)
		result := string(r.Outcome.Stdout)
		for _, f := range r.Outcome.Files {
			result += fmt.Sprintf(" %s=%s", f.Path, f.Data)
		}
		if result != c.result || r.Failure.Failed() != (c.failure != "") || !strings.Contains(r.Failure.Text, c.failure) {
			t.Errorf("%q: result %q, stderr %q, failure %v", c.args, result, r.Outcome.Stderr, r.Failure)
		}
	}
	for _, name := range []string{`..\x`, "a:b", "SIM.exe"} {
		u := helper("files")
		u.Inputs = []executor.File{{Path: name, Source: prog.Stdin, Size: 5}}
		if r, err := pool.Run(t.Context(), prog, u); r.Failure.Kind != jobs.FailureInput {
			t.Errorf("input %q: failure %v, error %v", name, r.Failure, err)
		}
	}
	missing := &executor.Program{Runtime: executor.RuntimeNative, Memory: prog.Memory, Command: "no-such-program"}
	if err := pool.Prepare(t.Context(), missing); !errors.Is(err, executor.ErrNoCommand) {
		t.Errorf("a missing command: %v", err)
	}
}

func TestKilledBackgroundProcessIsNamed(t *testing.T) {
	pool, prog, _ := setUp(t)
	for _, args := range []string{"orphan", "detach tick"} {
		r, err := pool.Run(t.Context(), prog, helper(strings.Fields(args)...))
		if err != nil || r.Failure.Failed() || !strings.HasSuffix(jobs.OmissionIn(r.Outcome.Stderr), jobs.KilledProcesses+`"sim.exe"`) {
			t.Errorf("%s: stderr %q, failure %v, error %v", args, r.Outcome.Stderr, r.Failure, err)
		}
	}
}

func TestSubprocessesAreFrozenAndKilled(t *testing.T) {
	pool, prog, scratch := setUp(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := pool.Run(ctx, prog, helper("parent"))
		ended <- err
	}()
	ticks := func() (n int) {
		files, _ := filepath.Glob(scratch + "/*/*/w/tmp/ticks")
		for _, file := range files {
			text, err := os.ReadFile(file)
			must(t, err)
			n += len(text)
		}
		return n
	}
	await := func(what string, ticking bool) {
		for {
			before := ticks()
			select {
			case err := <-ended:
				t.Fatalf("the unit ended before %s: %v", what, err)
			case <-time.After(500 * time.Millisecond):
			}
			if ticks() > before == ticking {
				return
			}
		}
	}
	await("its subprocess ran", true)
	must(t, pool.Allow(0))
	deadline := time.AfterFunc(10*time.Second, cancel)
	await("its subprocess was frozen", false)
	deadline.Stop()
	must(t, pool.Allow(1))
	await("its subprocess resumed", true)
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("after cancelling: %v", err)
	}
}

// The sandbox relies on the file system for the order.
func TestUnitsListInTheCommonOrder(t *testing.T) {
	pool, prog, _ := setUp(t)
	names, u := strings.Fields("z a_b Äb 9 B _ ab äa a.txt 10 ß Яб яа a"), helper("list", "texts")
	for _, name := range names {
		u.Inputs = append(u.Inputs, executor.File{Path: "texts/" + name, Source: prog.Stdin, Size: 5})
	}
	const want = "[10 9 a a.txt ab a_b B z _ äa Äb ß яа Яб]"
	if r, err := pool.Run(t.Context(), prog, u); err != nil || string(r.Outcome.Stdout) != want {
		t.Errorf("got %s, want %s; failure %v, error %v", r.Outcome.Stdout, want, r.Failure, err)
	}
}

func TestUnitsKnowTheSystemFolders(t *testing.T) {
	pool, prog, _ := setUp(t)
	r, err := pool.Run(t.Context(), prog, helper("expand", "$SystemDrive $ProgramData"))
	if want := os.ExpandEnv("$SystemDrive $ProgramData"); err != nil || want == " " || string(r.Outcome.Stdout) != want {
		t.Errorf("got %q, want %q; failure %v, error %v", r.Outcome.Stdout, want, r.Failure, err)
	}
}

func TestUnitsStartInASubfolder(t *testing.T) {
	pool, prog, _ := setUp(t)
	u := helper("list", "../texts")
	prog.StartFolder, u.Args[0] = "sims", "../"+u.Args[0]
	prog.Command, u.Inputs = u.Args[0], []executor.File{{Path: "texts/a", Source: prog.Stdin, Size: 5}}
	if r, err := pool.Run(t.Context(), prog, u); err != nil || string(r.Outcome.Stdout) != "[a]" {
		t.Errorf("got %s; failure %v, error %v", r.Outcome.Stdout, r.Failure, err)
	}
}
