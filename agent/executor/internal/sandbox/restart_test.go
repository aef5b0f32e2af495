//go:build linux || windows

package sandbox_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"idlegrid/agent/executor"
)

// interrupt stops a unit at its next checkpoint, and prepares it to resume from there.
func interrupt(t *testing.T, p *executor.Pool, prog *executor.Program, u *executor.Unit) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var saved executor.Checkpoint
	u.Folder, u.Interval = t.TempDir(), time.Millisecond
	u.Save = func(c executor.Checkpoint) {
		saved = c
		cancel()
	}
	if r, err := p.Run(ctx, prog, u); !errors.Is(err, context.Canceled) {
		t.Fatalf("no checkpoint: error %v, failure %v, stderr %q", err, r.Failure, r.Outcome.Stderr)
	}
	u.Resume, u.Save = &saved, nil
}
