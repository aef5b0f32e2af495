package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"idlegrid/agent/executor/internal/host"
)

// userID is the user and group of everything in the sandbox. It maps to the agent's. There is no user 0, so executing a
// program never grants capabilities.
const userID = 1000

// Attributes returns the attributes that start a child as PID 1 of a new sandbox.
func Attributes() (*syscall.SysProcAttr, error) {
	if auditArch[runtime.GOARCH] == 0 {
		return nil, fmt.Errorf("native programs run only on amd64 and arm64: there is no sandbox for %s", runtime.GOARCH)
	}
	a := host.Attributes()
	a.Cloneflags = namespaceFlags
	a.UidMappings = []syscall.SysProcIDMap{{ContainerID: userID, HostID: os.Geteuid(), Size: 1}}
	a.GidMappings = []syscall.SysProcIDMap{{ContainerID: userID, HostID: os.Getegid(), Size: 1}}
	a.AmbientCaps = []uintptr{unix.CAP_SYS_ADMIN, unix.CAP_NET_ADMIN, unix.CAP_DAC_OVERRIDE, unix.CAP_SETPCAP}
	return a, nil
}

func isOwn(info fs.FileInfo) bool {
	s, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(s.Uid) == os.Geteuid() && int(s.Gid) == os.Getegid()
}

// protectExecutable restarts this process from a read-only mount of its executable, unless it already runs from one.
// Otherwise a unit started through Self could change the agent's program file.
func protectExecutable() error {
	if os.Getpid() != 1 {
		return errors.New("this process is not in a new PID namespace")
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	var s unix.Statfs_t
	if err := unix.Statfs(Self, &s); err != nil || s.Flags&unix.ST_RDONLY != 0 {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := bind(self, self, readOnly); err != nil {
		return err
	}
	// The setting belongs to a thread, and only the calling thread survives exec.
	if err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0); err != nil {
		return err
	}
	return unix.Exec(self, os.Args, os.Environ())
}

// confine protects this process from units and restricts the calling thread, from which units inherit their restrictions.
func confine(maxFileSize int64) error {
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("disable tracing: %w", err)
	}
	if err := unix.CloseRange(3, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC); err != nil {
		return fmt.Errorf("close inherited files: %w", err)
	}
	for resource, most := range map[int]uint64{
		unix.RLIMIT_NPROC: MaxTasks, unix.RLIMIT_FSIZE: uint64(maxFileSize), unix.RLIMIT_NICE: 0, unix.RLIMIT_RTPRIO: 0,
		unix.RLIMIT_CORE: 1, // unlike 0, this also keeps the desktop's crash reporter from starting
	} {
		var l unix.Rlimit
		if err := unix.Getrlimit(resource, &l); err != nil {
			return fmt.Errorf("read resource limit %d: %w", resource, err)
		}
		if err := unix.Setrlimit(resource, &unix.Rlimit{Cur: min(most, l.Max), Max: min(most, l.Max)}); err != nil {
			return fmt.Errorf("set resource limit %d: %w", resource, err)
		}
	}
	if err := dropCapabilities(); err != nil {
		return fmt.Errorf("drop capabilities: %w", err)
	}
	return installFilter()
}

// dropCapabilities leaves the calling thread only the right to ignore the permissions of the sandbox's own files. Programs
// that it starts get no capability.
func dropCapabilities() error {
	for c := uintptr(0); ; c++ {
		if err := unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0); errors.Is(err, unix.EINVAL) {
			break // past the kernel's last capability
		} else if err != nil {
			return err
		}
	}
	const kept = 1 << unix.CAP_DAC_OVERRIDE
	sets := [2]unix.CapUserData{{Effective: kept, Permitted: kept}} // an empty inheritable set also clears the ambient one
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return err
	}
	return unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
}

// unconfined calls do on a thread that confine has not restricted. Go runs no other goroutine on a locked thread, and
// creates no thread from one.
func unconfined(do func() error) error {
	done := make(chan error, 1)
	go func() { done <- do() }()
	return <-done
}
