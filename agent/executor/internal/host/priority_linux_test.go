package host

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestThreadIDIsThatOfTheInnermostNamespace(t *testing.T) {
	for status, want := range map[string]int{
		"Pid:\t4711\nNSpid:\t4711\t250\t3\nNSpgid:\t4700\t1\t1\n": 3,
		"Pid:\t4711\nNSpid:\t4711\n":                              4711,
		"Pid:\t4711\n":                                            4711,
	} {
		folder := filepath.Join(t.TempDir(), "4711")
		if err := errors.Join(os.Mkdir(folder, 0o700), os.WriteFile(filepath.Join(folder, "status"), []byte(status), 0o600)); err != nil {
			t.Fatal(err)
		}
		if got, err := threadID(folder); got != want || err != nil {
			t.Errorf("%q: got %d, %v, want %d", status, got, err, want)
		}
	}
}

func TestEachThreadReportsAMissedThread(t *testing.T) {
	if err := eachThread(func(int) error { return unix.ESRCH }); !errors.Is(err, unix.ESRCH) {
		t.Errorf("got %v for threads that still run, want ESRCH", err)
	}
}
