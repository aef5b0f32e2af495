package sandbox_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"idlegrid/agent/executor"
	"idlegrid/agent/executor/internal/sandbox"
	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/testenv"
)

// These tests check what makes ordinary programs work in an AppContainer. Only real Windows can show that they do.

func printDesktop() error {
	name, err := sandbox.DesktopName()
	const switchDesktop = 0x100
	if sandbox.Confined && sandbox.CanOpenDesktop(name, switchDesktop) { // Wine grants every right.
		return errors.New("the unit may switch the screen to its desktop")
	}
	// Wine does not store integrity labels.
	if label, err := sandbox.DesktopLabel(name); err != nil || sandbox.Confined && !strings.Contains(label, ";;;LW)") {
		return errors.Join(fmt.Errorf("the desktop's integrity label is %q", label), err)
	}
	fmt.Print(name)
	return err
}

func TestUnitsPassTheJobChecks(t *testing.T) {
	pool, _, _ := setUp(t)
	for _, c := range pool.CheckJobs(t.Context()) {
		deniedByDefault := sandbox.Confined && (c.Name == "null device" || c.Name == "paths")
		if c.Skipped || c.Err != nil && !deniedByDefault {
			t.Errorf("%+v", c)
		}
		t.Logf("%s: %v", c.Name, c.Err)
	}
}

// Several sandboxes start at once, so they also create their profiles at once.
func TestUnitsGetTheirOwnDesktops(t *testing.T) {
	names := make([]string, 3)
	var running sync.WaitGroup
	for i := range names {
		pool, prog, _ := setUp(t)
		running.Go(func() {
			r, err := pool.Run(t.Context(), prog, helper("desktop"))
			if names[i] = string(r.Outcome.Stdout); err != nil || !strings.HasPrefix(names[i], "idlegrid.") {
				t.Errorf("desktop %q, stderr %q, failure %v, error %v", names[i], r.Outcome.Stderr, r.Failure, err)
			}
		})
	}
	running.Wait()
	if slices.Sort(names); len(slices.Compact(slices.Clone(names))) != len(names) {
		t.Errorf("sandboxes share a desktop: %q", names)
	}
}

func TestSubprocessesGetFullSpeed(t *testing.T) {
	if !sandbox.Confined {
		t.Skip("wine has no power throttling")
	}
	pool, prog, scratch := setUp(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() {
		if r, err := pool.Run(ctx, prog, helper("parent")); !errors.Is(err, context.Canceled) {
			t.Errorf("the unit ended: failure %v, error %v", r.Failure, err)
		}
	})
	for _, on := range []bool{true, false, true} {
		pool.SetFullSpeed(on)
		for pid := subprocessID(scratch); pid == 0 || hasFullSpeed(t, pid) != on; pid = subprocessID(scratch) {
			if time.Sleep(50 * time.Millisecond); ctx.Err() != nil {
				t.Fatalf("full speed of process %d did not become %v", pid, on)
			}
		}
	}
}

// subprocessID returns the ID of the helper "tick", or 0 if it has not started.
func subprocessID(scratch string) (pid uint32) {
	files, _ := filepath.Glob(scratch + "/*/*/w/tmp/pid-*")
	for _, file := range files {
		fmt.Sscanf(filepath.Base(file), "pid-%d", &pid)
	}
	return pid
}

func hasFullSpeed(t *testing.T, pid uint32) bool {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_INFORMATION, false, pid)
	must(t, err)
	defer windows.CloseHandle(process)
	const powerThrottlingState, executionSpeed = 77, 0x1
	throttling := struct{ version, control, state uint32 }{version: 1}
	must(t, windows.NtQueryInformationProcess(process, powerThrottlingState, unsafe.Pointer(&throttling), uint32(unsafe.Sizeof(throttling)), nil))
	return throttling.control&executionSpeed != 0 && throttling.state&executionSpeed == 0
}

const pythonCheck = `
import asyncio, ctypes, multiprocessing, os, pathlib, ssl, subprocess, sys, tempfile
assert os.environ["SSL_CERT_FILE"], "openssl's activation script did not run"
assert os.path.samefile(pathlib.Path(sys.executable).resolve(strict=True), sys.executable)
with open(os.devnull, "w") as null:
    null.write("discarded")
subprocess.run([sys.executable, "-c", "assert not open(0).read()"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)
asyncio.run(asyncio.sleep(0))
with tempfile.TemporaryDirectory() as folder, multiprocessing.Pool(1) as pool:
    pathlib.Path(folder, "a").write_text("a")
    print(pool.map(abs, [-1]), end="")
`

// TestPython needs micromamba and access to conda-forge.
func TestPython(t *testing.T) {
	testenv.Nightly(t)
	request := environment.Request{Packages: []string{"python=3.13"}, Platforms: []string{jobs.Platform()}}
	sets, err := environment.Resolve(t.Context(), request, environment.Options{Download: true, Notify: func(n notice.Notice) { t.Log(n.Text) }})
	must(t, err)
	prog := &executor.Program{Runtime: executor.RuntimeNative, Memory: 1 << 30, Digest: jobs.Digest{1}}
	for _, p := range sets[0].Packages {
		prog.Packages = append(prog.Packages, executor.Package{Name: p.Name, Source: p.Path, Blob: p.Blob})
	}
	pool := executor.NewPool(executor.Options{Scratch: t.TempDir(), Environments: t.TempDir()})
	defer pool.Close()
	r, err := pool.Run(t.Context(), prog, &executor.Unit{Args: []string{"python", "-c", pythonCheck}, Timeout: 5 * time.Minute})
	if err != nil || string(r.Outcome.Stdout) != "[1]" {
		t.Errorf("output %q, failure %v, error %v\n%s", r.Outcome.Stdout, r.Failure, err, r.Outcome.Stderr)
	}
}
