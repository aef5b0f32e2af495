package host

import (
	"errors"
	"fmt"
	"runtime"
	"syscall"
)

// WithErrorCode adds the number of a Windows error to its message, which Windows may have translated. It returns other errors
// and nil unchanged.
func WithErrorCode(err error) error {
	if code, ok := errors.AsType[syscall.Errno](err); ok && runtime.GOOS == "windows" {
		return fmt.Errorf("%w (Windows error %d)", err, uint32(code))
	}
	return err
}
