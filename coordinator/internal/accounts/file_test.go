package accounts

import (
	"errors"
	"syscall"
	"testing"

	"idlegrid/jobs"
)

func TestOurOwnPanicLeavesTheFile(t *testing.T) {
	h := newHand(t)
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if p := recover(); p == nil || !exists(h.o.Path) || exists(h.o.Path+aside) {
			t.Errorf("panic: %v, set aside: %v", p, exists(h.o.Path+aside))
		}
	}()
	h.offered = nil // the bug
	t.Error("open returned", h.open())
}

func TestAnUnknownErrorIsNotDamage(t *testing.T) {
	for _, cause := range []error{syscall.ENOMEM, errors.New("mmap too large")} {
		if err := openError(File, cause); jobs.KindOf(err) == jobs.Corrupt || !errors.Is(err, cause) {
			t.Errorf("%v is of kind %v", err, jobs.KindOf(err))
		}
	}
}
