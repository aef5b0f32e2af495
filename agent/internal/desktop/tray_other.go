//go:build !windows

package desktop

import (
	"context"
	"log/slog"
)

// Tray returns at once: only Windows has a tray icon.
func Tray(context.Context, string, *slog.Logger) {}
