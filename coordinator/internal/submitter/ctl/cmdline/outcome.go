package cmdline

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/jobs"
)

// TimeoutFlagName is the name of the flag that TimeoutFlag adds.
const TimeoutFlagName = "timeout"

// TimeoutFlag adds --timeout; see Within.
func TimeoutFlag(cmd *cobra.Command, timeout *time.Duration) {
	cmd.Flags().DurationVar(timeout, TimeoutFlagName, 0, "end after this time, such as 90s, with exit code 124 (default never)")
}

// CheckTimeout refuses a negative value of --timeout.
func CheckTimeout(timeout time.Duration) error {
	if timeout < 0 {
		return jobs.Errorf(jobs.Invalid, "--timeout %s: expected more than 0", timeout)
	}
	return nil
}

var errTimeout = errors.New("ended by --timeout")

// IsTimeout reports whether --timeout has caused an error.
func IsTimeout(err error) bool { return errors.Is(err, errTimeout) }

// WithTimeout returns a context that ends after the value of --timeout, or never if that is 0.
func WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if d <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, d, fmt.Errorf("%w after %s", errTimeout, d))
}

// Within runs a command until its --timeout ends it.
func Within(ctx context.Context, timeout time.Duration, run func(context.Context) error) error {
	if err := CheckTimeout(timeout); err != nil {
		return err
	}
	ctx, cancel := WithTimeout(ctx, timeout)
	defer cancel()
	return WithCause(ctx, run(ctx))
}

// WithCause replaces an error by the reason why ctx has ended, if it has. The hint stays.
func WithCause(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	return jobs.WithHint(context.Cause(ctx), "%s", jobs.HintOf(err))
}

type incompleteError struct{ error }

func (e *incompleteError) Unwrap() error { return e.error }

// Incomplete marks the error of a job, or a unit, that did not get done although nothing went wrong with gridctl.
func Incomplete(err error) error { return &incompleteError{err} }

// IsIncomplete reports whether an error comes from Incomplete.
func IsIncomplete(err error) bool { return errors.As(err, new(*incompleteError)) }
