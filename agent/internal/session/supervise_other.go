//go:build !windows

package session

import (
	"context"
	"log/slog"
)

// Supervise runs the helper directly: systemd or launchd restarts it.
func Supervise(_ context.Context, _ *slog.Logger, helper func() error) error { return helper() }
