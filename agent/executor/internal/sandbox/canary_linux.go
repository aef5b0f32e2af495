package sandbox

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// NewCanaries creates stand-ins for what a unit must not reach: a secret file in dir, an abstract socket and a loopback
// port. It returns the arguments for Probe. A socket with a path is out of reach if a file is.
func NewCanaries(dir string) (args []string, remove func() error, err error) {
	name := "idlegrid-canary-" + rand.Text()
	secret := filepath.Join(dir, name)
	processes, err := os.Readlink("/proc/self/ns/pid")
	if err != nil {
		return nil, nil, err
	}
	// The pool finds a sandbox's processes through this file.
	if _, err := os.Stat("/proc/thread-self/children"); err != nil {
		return nil, nil, fmt.Errorf("the kernel lacks CONFIG_PROC_CHILDREN: %w", err)
	}
	terminals, err := terminalsDevice()
	if err != nil {
		return nil, nil, err
	}
	socket, err := net.Listen("unix", "@"+name)
	if err != nil {
		return nil, nil, err
	}
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, errors.Join(err, socket.Close())
	}
	remove = func() error { return errors.Join(socket.Close(), port.Close(), os.Remove(secret)) }
	if err := os.WriteFile(secret, nil, 0o600); err != nil {
		return nil, nil, errors.Join(err, remove())
	}
	return []string{secret, socket.Addr().String(), port.Addr().String(), processes, terminals}, remove, nil
}

// Probe runs as a unit and returns the names of the canaries and privileges that it can reach.
func Probe(args []string) (reached []string, err error) {
	if len(args) != 5 {
		return nil, fmt.Errorf("expected 5 canaries, got %d", len(args))
	}
	processes, err := os.Readlink("/proc/self/ns/pid")
	if err != nil {
		return nil, err
	}
	terminals, err := terminalsDevice()
	if err != nil {
		return nil, err
	}
	var capabilities [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &capabilities[0]); err != nil {
		return nil, err
	}
	for name, open := range map[string]bool{
		"the agent's files":       unix.Access(args[0], unix.F_OK) == nil,
		"local sockets":           connects("unix", args[1]),
		"the network":             connects("tcp", args[2]),
		"the agent's process":     processes == args[3],
		"the machine's terminals": terminals == args[4] || opens("/dev/tty"),
		"the sandbox's own files": unix.Access(writableDir, unix.F_OK) == nil,
		"capabilities":            capabilities != [2]unix.CapUserData{},
		"unfiltered system calls": unix.Unshare(0) == nil,
		"writable system files":   slices.ContainsFunc([]string{"/", "/usr", "/proc", InputDir, Self}, isWritableMount),
	} {
		if open {
			reached = append(reached, name)
		}
	}
	slices.Sort(reached)
	return reached, nil
}

// terminalsDevice identifies the file system with the pseudo-terminals that this process sees. It is empty if there is none.
func terminalsDevice() (string, error) {
	var s unix.Stat_t
	if err := unix.Stat(terminalsDir, &s); errors.Is(err, unix.ENOENT) {
		return "", nil
	} else if err != nil {
		return "", fmt.Errorf("examine %s: %w", terminalsDir, err)
	}
	return fmt.Sprint(s.Dev), nil
}

func opens(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	return true
}

func connects(network, address string) bool {
	c, err := net.DialTimeout(network, address, 5*time.Second)
	if err != nil {
		return false
	}
	defer c.Close()
	return true
}

func isWritableMount(path string) bool {
	var s unix.Statfs_t
	return unix.Statfs(path, &s) == nil && s.Flags&unix.ST_RDONLY == 0
}
