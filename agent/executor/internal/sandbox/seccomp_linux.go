package sandbox

import (
	"fmt"
	"runtime"
	"slices"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

const namespaceFlags = unix.CLONE_NEWUSER | unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWNET |
	unix.CLONE_NEWIPC | unix.CLONE_NEWUTS | unix.CLONE_NEWCGROUP

// auditArch lists the processors that the filter is written for. Both are little-endian.
var auditArch = map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}

// refusedCalls are system calls that a computation does not need and that expose more of the kernel or evade a limit.
var refusedCalls = []struct {
	errno unix.Errno
	calls []uint32
}{
	{unix.EPERM, []uint32{
		unix.SYS_UNSHARE, unix.SYS_SETNS, unix.SYS_MOUNT, unix.SYS_UMOUNT2, unix.SYS_PIVOT_ROOT, unix.SYS_CHROOT,
		unix.SYS_OPEN_TREE, unix.SYS_MOVE_MOUNT, unix.SYS_FSOPEN, unix.SYS_FSCONFIG, unix.SYS_FSMOUNT, unix.SYS_FSPICK,
		unix.SYS_MOUNT_SETATTR, unix.SYS_OPEN_BY_HANDLE_AT, unix.SYS_QUOTACTL, unix.SYS_QUOTACTL_FD,
		unix.SYS_PTRACE, unix.SYS_PROCESS_VM_READV, unix.SYS_PROCESS_VM_WRITEV, unix.SYS_PIDFD_GETFD, unix.SYS_KCMP,
		unix.SYS_BPF, unix.SYS_PERF_EVENT_OPEN, unix.SYS_USERFAULTFD, unix.SYS_FANOTIFY_INIT, unix.SYS_SYSLOG,
		unix.SYS_ADD_KEY, unix.SYS_REQUEST_KEY, unix.SYS_KEYCTL, unix.SYS_IOPRIO_SET, unix.SYS_SYNC, unix.SYS_SYNCFS,
	}},
	// Libraries fall back to older calls on ENOSYS. A filter cannot read the flags of clone3.
	{unix.ENOSYS, []uint32{
		unix.SYS_CLONE3, unix.SYS_IO_URING_SETUP, unix.SYS_IO_URING_ENTER, unix.SYS_IO_URING_REGISTER, unix.SYS_MQ_OPEN,
		unix.SYS_MEMFD_SECRET, unix.SYS_SECCOMP,
	}},
	// fallocate could fill a disk between two checks. The C library falls back to writing.
	{unix.EOPNOTSUPP, []uint32{unix.SYS_FALLOCATE}},
}

// Offsets in struct seccomp_data. Those of arguments are of their lower halves, unless the name says otherwise.
const (
	offsetCall      = 0
	offsetArch      = 4
	offsetArg0      = 16
	offsetArg1      = 24
	offsetArg2      = 32
	offsetArg2Upper = 36
)

func filterProgram() []bpf.Instruction {
	type code = []bpf.Instruction
	allow := code{bpf.RetConstant{Val: unix.SECCOMP_RET_ALLOW}}
	refuse := func(e unix.Errno) code { return code{bpf.RetConstant{Val: unix.SECCOMP_RET_ERRNO | uint32(e)}} }
	load := func(offset uint32) code { return code{bpf.LoadAbsolute{Off: offset, Size: 4}} }
	when := func(test bpf.JumpTest, value uint32, then ...code) code {
		body := slices.Concat(then...)
		return append(code{bpf.JumpIf{Cond: test, Val: value, SkipFalse: uint8(len(body))}}, body...)
	}
	internet := slices.Concat(load(offsetArg2), when(bpf.JumpEqual, 0, allow), when(bpf.JumpEqual, unix.IPPROTO_TCP, allow),
		when(bpf.JumpEqual, unix.IPPROTO_UDP, allow), refuse(unix.EPROTONOSUPPORT))
	// The C library lists network interfaces through NETLINK_ROUTE, and ZeroMQ aborts if that fails. Without capabilities, a unit
	// can only read the settings of its own network namespace.
	netlink := slices.Concat(load(offsetArg2), when(bpf.JumpEqual, unix.NETLINK_ROUTE, allow), refuse(unix.EPROTONOSUPPORT))
	socket := slices.Concat(load(offsetArg0), when(bpf.JumpEqual, unix.AF_UNIX, allow), when(bpf.JumpEqual, unix.AF_INET, internet),
		when(bpf.JumpEqual, unix.AF_INET6, internet), when(bpf.JumpEqual, unix.AF_NETLINK, netlink), refuse(unix.EAFNOSUPPORT))
	// TIOCSETD loads rarely used terminal drivers into the kernel, and TIOCSTI fakes a terminal's input.
	ioctl := slices.Concat(load(offsetArg1), when(bpf.JumpEqual, unix.TIOCSETD, refuse(unix.EPERM)),
		when(bpf.JumpEqual, unix.TIOCSTI, refuse(unix.EPERM)), allow)
	// A process may set only its own resource limits, because later units inherit those of PID 1. Refusing that ID alone would
	// not do: the ID of any of its threads has the same effect. A call without new limits only reads.
	prlimit := slices.Concat(load(offsetArg0), when(bpf.JumpEqual, 0, allow),
		load(offsetArg2), when(bpf.JumpEqual, 0, load(offsetArg2Upper), when(bpf.JumpEqual, 0, allow)), refuse(unix.EPERM))
	program := slices.Concat(
		load(offsetArch), when(bpf.JumpNotEqual, auditArch[runtime.GOARCH], refuse(unix.ENOSYS)),
		load(offsetCall), when(bpf.JumpGreaterThan, unix.SYS_MSEAL, refuse(unix.ENOSYS)), // newer than this list, or x32
		when(bpf.JumpEqual, unix.SYS_CLONE, load(offsetArg0), when(bpf.JumpBitsSet, namespaceFlags, refuse(unix.EPERM)), allow),
		when(bpf.JumpEqual, unix.SYS_SOCKET, socket), when(bpf.JumpEqual, unix.SYS_SOCKETPAIR, socket),
		when(bpf.JumpEqual, unix.SYS_IOCTL, ioctl), when(bpf.JumpEqual, unix.SYS_PRLIMIT64, prlimit),
	)
	for _, group := range refusedCalls {
		for _, call := range group.calls {
			program = append(program, when(bpf.JumpEqual, call, refuse(group.errno))...)
		}
	}
	return append(program, allow...)
}

// installFilter installs the seccomp filter on the calling thread.
func installFilter() error {
	raw, err := bpf.Assemble(filterProgram())
	if err != nil {
		return err
	}
	filter := make([]unix.SockFilter, len(raw))
	for i, r := range raw {
		filter[i] = unix.SockFilter{Code: r.Op, Jt: r.Jt, Jf: r.Jf, K: r.K}
	}
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	//nolint:gosec // the system call takes a pointer
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(program))); errno != 0 {
		return fmt.Errorf("install the seccomp filter: %w", errno)
	}
	return nil
}
