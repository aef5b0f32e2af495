package ctl

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"

	"idlegrid/agent/program"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// The exit codes; the package comment has what they mean.
const (
	exitDone       = 0
	exitError      = 1
	exitUsage      = 2
	exitIncomplete = 3
	exitTimeout    = 124
)

type incompleteError struct{ err error }

func (e *incompleteError) Error() string { return e.err.Error() }
func (e *incompleteError) Unwrap() error { return e.err }

// timeoutError is the cause with which --timeout ends a context.
type timeoutError struct{ after time.Duration }

func (e *timeoutError) Error() string { return "ended by --timeout after " + e.after.String() }

// withTimeout ends a verb's context after the value of --timeout; 0 is never.
func withTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if d <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, d, &timeoutError{after: d})
}

func exitCode(err error) int {
	switch {
	case err == nil:
		return exitDone
	case isTimeout(err):
		return exitTimeout
	case isIncomplete(err):
		return exitIncomplete
	case jobs.KindOf(err) == jobs.Invalid:
		return exitUsage
	}
	return exitError
}

// isClosedOutput reports whether an error means only that the reader of standard output has exited.
func isClosedOutput(err error) bool {
	var joined interface{ Unwrap() []error }
	if errors.As(err, &joined) {
		return !slices.ContainsFunc(joined.Unwrap(), func(part error) bool { return !isClosedOutput(part) })
	}
	write, ok := errors.AsType[*fs.PathError](err)
	return ok && write.Path == os.Stdout.Name() && errors.Is(write, syscall.EPIPE)
}

// report prints an error the way scripts and people expect it.
func (con *Console) report(err error) {
	if err == nil || isClosedOutput(err) {
		return
	}
	var problems manifest.Problems
	if errors.As(err, &problems) {
		for _, p := range problems {
			con.say("%s", p.Error())
			con.hint(p.Hint)
		}
		con.say("gridctl: %s cannot be used: %s", problems[0].File, program.Count(len(problems), "problem"))
		return
	}
	con.say("gridctl: %s", err.Error())
	con.hint(jobs.HintOf(err))
}

// markIncomplete marks the error of a job, or a unit, that did not get done although nothing went wrong with gridctl.
func markIncomplete(err error) error { return &incompleteError{err} }

// isIncomplete reports whether an error comes from markIncomplete.
func isIncomplete(err error) bool { return errors.As(err, new(*incompleteError)) }

// isTimeout reports whether --timeout has caused an error.
func isTimeout(err error) bool { return errors.As(err, new(*timeoutError)) }
