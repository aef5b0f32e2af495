// Package durabletest runs tests on a full disk, without one, and tests what a power cut leaves, without one.
package durabletest

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"

	"idlegrid/jobs/testenv"
)

const childVariable = "IDLEGRID_TEST_FULL_DISK"

// OnFullDisk runs a test in a process of its own. From when it calls fill, that can write no more than a page to any file, until it
// calls what fill returned.
func OnFullDisk(t *testing.T, test func(t *testing.T, fill func() (free func()))) {
	t.Helper()
	if os.Getenv(childVariable) != "" {
		test(t, func() func() { return fill(t) })
		return
	}
	program, err := os.Executable()
	testenv.Check(t, err)
	// The test program's own files, such as that of what a test has read, must not be cut off.
	cmd := exec.CommandContext(t.Context(), program, "-test.run", "^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), childVariable+"=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func fill(t *testing.T) (free func()) {
	t.Helper()
	var before syscall.Rlimit
	testenv.Check(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &before))
	signal.Ignore(syscall.SIGXFSZ)
	set := func(l syscall.Rlimit) {
		if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &l); err != nil {
			t.Error(err)
		}
	}
	set(syscall.Rlimit{Cur: uint64(os.Getpagesize()), Max: before.Max})
	return func() {
		set(before)
		signal.Reset(syscall.SIGXFSZ)
	}
}
