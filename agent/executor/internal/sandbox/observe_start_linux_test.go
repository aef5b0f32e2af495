package sandbox

import (
	"context"
	"os"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/jobs/testenv"
)

// A deadlock with the garbage collector stops all goroutines, so the commands are started in another process.
func TestObservedCommandsStartDuringFrequentCollections(t *testing.T) {
	testenv.Slow(t)
	const inChild = "TEST_OBSERVED_STARTS"
	if os.Getenv(inChild) == "" {
		if err := exec.CommandContext(t.Context(), "unshare", "--map-root-user", "true").Run(); err != nil {
			testenv.Missing(t, "a user namespace, in which the observer can drop capabilities: %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		child := exec.CommandContext(ctx, "unshare", "--map-root-user", os.Args[0], "-test.run", t.Name())
		child.Env = append(os.Environ(), inChild+"=1", "GOGC=1", "GOMAXPROCS=2")
		// The command's process holds the listener until its exec, so it would outlive a deadlocked parent.
		child.SysProcAttr = &unix.SysProcAttr{Setpgid: true}
		child.Cancel = func() error { return unix.Kill(-child.Process.Pid, unix.SIGKILL) }
		if output, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		return
	}
	for range 500 {
		o, err := newObserver(nil)
		if err == nil {
			err = o.fork(exec.Command("/bin/true").Run)
		}
		if err != nil {
			t.Fatal(err)
		}
		o.close()
	}
}
