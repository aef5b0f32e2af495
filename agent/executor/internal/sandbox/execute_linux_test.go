package sandbox

import (
	"errors"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
)

// The test replaces the system call, so it sends no signal even if the guard is broken.
func TestKillAllRefusesUnlessProcessOne(t *testing.T) {
	if os.Getpid() == 1 {
		t.Skip("the test is process 1")
	}
	child := exec.Command("cat") // Without a child, killAll has no reason to signal.
	input, err := child.StdinPipe()
	if err := errors.Join(err, child.Start()); err != nil {
		t.Fatal(err)
	}
	err = new(execution).killAll(func(pid int, _ unix.Signal) error {
		t.Errorf("signalled process %d", pid)
		return unix.EPERM
	})
	if !errors.Is(err, errNotProcessOne) {
		t.Errorf("got %v, want %v", err, errNotProcessOne)
	}
	if err := errors.Join(input.Close(), child.Wait()); err != nil {
		t.Error(err)
	}
}
