//go:build !linux && !windows

package sandbox

import (
	"fmt"
	"os"
	"runtime"
	"syscall"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/agent/executor/internal/host"
)

var errUnsupported = fmt.Errorf("native programs run only on Linux and Windows: there is no sandbox for %s; WebAssembly jobs run here", runtime.GOOS)

// Attributes refuses: this system has no sandbox.
func Attributes() (*syscall.SysProcAttr, error) { return nil, errUnsupported }

// Serve ends the process with an error.
func Serve(host.Priority) {
	fmt.Fprintln(os.Stderr, errUnsupported)
	os.Exit(child.ExitProtocol)
}

// NewCanaries refuses: this system has no sandbox to test.
func NewCanaries(string) (args []string, remove func() error, err error) {
	return nil, nil, errUnsupported
}

// Probe refuses: this system has no sandbox to test.
func Probe([]string) (reached []string, err error) { return nil, errUnsupported }

func isOwn(os.FileInfo) bool { return false }
