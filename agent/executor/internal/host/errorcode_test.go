package host

import (
	"errors"
	"io/fs"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

func TestWithErrorCode(t *testing.T) {
	denied := &fs.PathError{Op: "open", Path: "NUL", Err: syscall.Errno(5)}
	got := WithErrorCode(denied)
	if !errors.Is(got, denied) || strings.HasSuffix(got.Error(), " (Windows error 5)") != (runtime.GOOS == "windows") {
		t.Errorf("got %v", got)
	}
	if WithErrorCode(nil) != nil || WithErrorCode(fs.ErrClosed).Error() != fs.ErrClosed.Error() {
		t.Error("an error without a number was changed")
	}
}
