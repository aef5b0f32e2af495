package sandbox

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// dialTimeout is short, because Windows drops an AppContainer's packets silently, so every self-test waits this long.
const dialTimeout = 2 * time.Second

// NewCanaries creates stand-ins for what a unit must not reach: a secret file in dir and a loopback port. It returns the
// arguments for Probe.
func NewCanaries(dir string) (args []string, remove func() error, err error) {
	secret := filepath.Join(dir, "idlegrid-canary-"+rand.Text())
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	remove = func() error { return errors.Join(port.Close(), os.Remove(secret)) }
	if err := os.WriteFile(secret, nil, 0o600); err != nil {
		return nil, nil, errors.Join(err, remove())
	}
	return []string{secret, port.Addr().String(), strconv.Itoa(os.Getpid())}, remove, nil
}

// Probe runs as a unit and returns the names of the canaries and privileges that it can reach. It returns an error if the
// sandbox is too tight for ordinary programs.
func Probe(args []string) (reached []string, err error) {
	if len(args) != 3 {
		return nil, fmt.Errorf("expected 3 canaries, got %d", len(args))
	}
	agent, err := strconv.ParseUint(args[2], 10, 32)
	if err != nil {
		return nil, err
	}
	for name, open := range map[string]bool{
		"the agent's files":       opened(os.Open(args[0])) || opened(os.OpenFile(args[0], os.O_WRONLY, 0)),
		"the network":             opened(net.DialTimeout("tcp", args[1], dialTimeout)),
		"the agent's process":     canControl(uint32(agent)),
		"the sandbox's own files": opened(os.Create(os.Getenv("GRID_STOP"))),
		"the agent's rights":      !inAppContainer(),
	} {
		switch {
		case confined && open:
			reached = append(reached, name)
		case !confined && !open: // the build for wine checks the probe instead
			err = errors.Join(err, fmt.Errorf("the probe does not notice access to %s", name))
		}
	}
	slices.Sort(reached)
	for _, dir := range []string{".", os.TempDir(), os.Getenv("GRID_CHECKPOINT")} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, "probe"), nil, 0o600))
	}
	return reached, errors.Join(err, user32.Load())
}

func opened(c io.Closer, err error) bool {
	if err == nil {
		defer c.Close()
	}
	return err == nil
}

func canControl(pid uint32) bool {
	rights := []uint32{windows.PROCESS_VM_READ, windows.PROCESS_VM_WRITE, windows.PROCESS_TERMINATE, windows.PROCESS_DUP_HANDLE}
	return slices.ContainsFunc(rights, func(right uint32) bool {
		process, err := windows.OpenProcess(right, false, pid)
		if err == nil {
			defer windows.CloseHandle(process)
		}
		return err == nil
	})
}

func inAppContainer() bool {
	const tokenIsAppContainer = 29
	var is, size uint32
	err := windows.GetTokenInformation(windows.GetCurrentProcessToken(), tokenIsAppContainer, (*byte)(unsafe.Pointer(&is)), 4, &size)
	return err == nil && is != 0
}
