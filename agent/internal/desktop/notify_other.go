//go:build !linux && !windows

package desktop

import (
	"context"
	"errors"
)

// Notify is not supported on this system.
func Notify(context.Context, string) error { return errors.ErrUnsupported }
