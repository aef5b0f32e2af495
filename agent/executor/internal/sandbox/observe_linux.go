package sandbox

import (
	"errors"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// notification is struct seccomp_notif.
type notification struct {
	id                     uint64
	pid, flags, call, arch uint32
	instruction            uint64
	args                   [6]uint64
}

// observer receives a seccomp notification before each of a unit's watchedCalls, records it, and lets the call continue. It allows
// every call, so a unit that deceives it gains only a wrong observation.
//
// A filter cannot be removed from a thread. The command is therefore started from a thread of its own, which ends with the command.
//
// A signal can interrupt a call that waits for the observer, which then fails with EINTR although it never would at home. So only trial
// runs are observed. The wait must stay interruptible: with SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV it keeps the machine from sleeping.
type observer struct {
	lookups
	listener int
	onThread chan func() // runs functions on the thread with the filter
	thread   int         // the ID of that thread
	ended    chan struct{}
	closing  atomic.Bool
}

// newObserver fails if the service's restrictions do not allow observing. earlier may be nil.
func newObserver(earlier *earlierResults) (*observer, error) {
	o := &observer{lookups: newLookups(WorkDir, earlier), onThread: make(chan func()), ended: make(chan struct{})}
	go func() {
		runtime.LockOSThread() // It is never unlocked, so the thread ends with this goroutine.
		for do := range o.onThread {
			do()
		}
	}()
	err := o.run(func() (err error) {
		o.thread = unix.Gettid()
		if err := dropCapabilities(); err != nil {
			return err
		}
		if o.listener, err = installListener(); err != nil {
			return err
		}
		if err = installFilter(); err != nil { // It comes last, because it refuses the call that installs a listener.
			err = errors.Join(err, unix.Close(o.listener))
		}
		return err
	})
	if err != nil {
		close(o.onThread)
		return nil, err
	}
	go o.receive()
	return o, nil
}

// fork is like run, for a function that starts a process. The garbage collector cannot stop a thread that waits in vfork, but would
// stop the receiver for which the child waits. So no part of a collection may overlap it.
func (o *observer) fork(start func() error) error {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.GC()                                // A collection that another goroutine has just triggered would still begin.
	runtime.ReadMemStats(new(runtime.MemStats)) // This waits for the collection's last step, which also needs every running thread.
	return o.run(start)
}

// run calls do on the thread with the filter.
func (o *observer) run(do func() error) error {
	done := make(chan error)
	o.onThread <- func() { done <- do() }
	return <-done
}

func installListener() (int, error) {
	program := []bpf.Instruction{bpf.LoadAbsolute{Off: offsetCall, Size: 4}} // The sandbox's own filter refuses other architectures.
	for number, call := range watchedCalls {
		program = append(program, bpf.JumpIf{Cond: bpf.JumpEqual, Val: number, SkipFalse: 4},
			bpf.LoadAbsolute{Off: offsetArg0 + 8*call.flags, Size: 4}, bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: call.unless, SkipTrue: 1},
			bpf.RetConstant{Val: unix.SECCOMP_RET_USER_NOTIF}, bpf.RetConstant{Val: unix.SECCOMP_RET_ALLOW})
	}
	filter, err := assemble(append(program, bpf.RetConstant{Val: unix.SECCOMP_RET_ALLOW}))
	if err != nil {
		return 0, err
	}
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(filter))) //nolint:gosec // It takes a pointer.
	if errno != 0 {
		return 0, errno
	}
	// This avoids a switch of processors for each call. Kernels before 6.6 refuse it, and are only slower.
	_ = unix.IoctlSetInt(int(fd), unix.SECCOMP_IOCTL_NOTIF_SET_FLAGS, unix.SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP)
	return int(fd), nil
}

// receive handles the notifications until close. It reads a unit's memory and paths, so its thread drops the capabilities that
// the server's has dropped.
func (o *observer) receive() {
	defer close(o.ended)
	defer closeAll(new(int32(o.listener))) // Any further call fails instead of waiting.
	runtime.LockOSThread()
	err := dropCapabilities()
	for !o.closing.Load() && (err == nil || errors.Is(err, unix.ENOENT)) { // With ENOENT, the call no longer waits.
		err = o.handleCall()
	}
	o.seen.Partial = o.seen.Partial || !o.closing.Load()
}

//nolint:gosec // The requests take pointers.
func (o *observer) handleCall() error {
	var n notification
	if err := o.ioctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n)); err != nil || o.closing.Load() {
		return err
	}
	if int(n.pid) != o.thread { // The sandbox's own search for the command is not a lookup of the unit.
		o.record(&n)
	}
	reply := [3]uint64{n.id, 0, unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE << 32} // struct seccomp_notif_resp, little-endian
	return o.ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&reply))
}

func (o *observer) ioctl(request uintptr, data unsafe.Pointer) error {
	for {
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(o.listener), request, uintptr(data)); errno == 0 {
			return nil
		} else if errno != unix.EINTR {
			return errno
		}
	}
}

// close ends the observer's threads. No process of the unit may be alive.
func (o *observer) close() {
	o.closing.Store(true)
	_ = o.run(func() error { return unix.Access("/", unix.F_OK) }) // This call only wakes the receiver, which does not answer it.
	close(o.onThread)
	<-o.ended
}
