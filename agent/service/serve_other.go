//go:build !windows && !darwin

package service

import (
	"context"

	"idlegrid/jobs"
)

// Serve refuses: only the service managers of Windows and macOS want more of a daemon than to run.
func Serve(context.Context, Service, func(context.Context) error) error {
	return jobs.WithHint(jobs.Errorf(jobs.Unsupported, "only the service managers of Windows and macOS call this"), "use the run command")
}
