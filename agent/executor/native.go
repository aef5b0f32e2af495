package executor

import (
	"context"
	"errors"
	"runtime"
)

// ErrNoCommand is wrapped in the error for a native command that no input, package or program of this machine provides.
var ErrNoCommand = errors.New("command not found")

// NativeRuntime names the native runtime of this machine in reports and checkpoints.
func NativeRuntime() string { return "native " + runtime.GOOS + "-" + runtime.GOARCH }

// CheckNative reports why native programs cannot run here.
func (p *Pool) CheckNative(ctx context.Context, needCgroup bool) error {
	return errors.New("this build has no sandbox for native programs")
}

// SetEnvironmentQuota sets the function that says how many bytes installed environments may take. This build installs none.
func (p *Pool) SetEnvironmentQuota(quota func() int64) {}

// EnvironmentBytes returns the size of the installed environments. This build installs none.
func (p *Pool) EnvironmentBytes() int64 { return 0 }
