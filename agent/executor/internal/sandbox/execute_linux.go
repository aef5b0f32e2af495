package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// exitSignalBase is what shells add to the number of the signal that ended a command.
const exitSignalBase = 128

// Positions in execution.watched.
const (
	watchStdout = iota
	watchStderr
	watchExit
	watchAgent
	watchCount
)

// execution is one start of a unit's command, with all the processes that it starts.
type execution struct {
	*unit
	pid     int // of the command; 0 once it is reaped
	watched [watchCount]unix.PollFd
	// writers are this process's write ends of the output pipes. Holding them until the command exits saves a wakeup.
	writers [2]int32
	kills   *killWatcher
}

// execute runs the command once. Afterwards no process of the unit is left.
func (u *unit) execute() error {
	e := &execution{unit: u, writers: [2]int32{-1, -1}, kills: newKillWatcher()}
	defer e.kills.close()
	for i := range e.watched {
		e.watched[i] = unix.PollFd{Fd: -1, Events: unix.POLLIN}
	}
	e.watched[watchAgent].Fd = int32(unix.Stdin)
	defer closeAll(&e.writers[0], &e.writers[1], &e.watched[watchStdout].Fd, &e.watched[watchStderr].Fd, &e.watched[watchExit].Fd)
	if err := e.start(); err != nil || e.pid == 0 {
		return err
	}
	err := e.supervise()
	e.checkKills() // before this process kills the rest
	if err := errors.Join(err, e.killAll(unix.Kill)); err != nil {
		return err
	}
	for e.outputOpen() { // forward what is left in the pipes
		if ready, err := e.poll(0); err != nil || !ready {
			return err
		}
	}
	return nil
}

func closeAll(fds ...*int32) {
	for _, fd := range fds {
		if *fd >= 0 {
			_ = unix.Close(int(*fd)) // this process has written nothing that could be lost
			*fd = -1
		}
	}
}

func (e *execution) start() error {
	path := os.DevNull
	if name := cmp.Or(e.request.GetStdin(), e.load.GetStdin()); name != "" {
		path = filepath.Join(stagedDir, name)
	}
	stdin, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open standard input: %w", err)
	}
	defer closeAll(new(int32(stdin)))
	for i := range e.writers {
		var pipe [2]int
		if err := unix.Pipe2(pipe[:], unix.O_CLOEXEC); err != nil {
			return fmt.Errorf("create a pipe: %w", err)
		}
		e.watched[i].Fd, e.writers[i] = int32(pipe[0]), int32(pipe[1])
		// A unit could empty the pipe itself between poll and read, and so block the checks of its limits.
		if _, err := unix.FcntlInt(uintptr(pipe[0]), unix.F_SETFL, unix.O_NONBLOCK); err != nil {
			return fmt.Errorf("create a pipe: %w", err)
		}
	}
	args, streams := e.request.GetArgs(), []uintptr{uintptr(stdin), uintptr(e.writers[0]), uintptr(e.writers[1])}
	pid, pidfd, err := e.workspace.startCommand(args, e.environment(e.request.GetEnv()), streams)
	if err != nil {
		kind := gridv1.FailureKind_FAILURE_KIND_INPUT
		if errors.Is(err, unix.ENOMEM) || errors.Is(err, unix.EAGAIN) {
			kind, e.done.Killed = gridv1.FailureKind_FAILURE_KIND_CRASH, true
		}
		e.done.ExitCode = ExitCannotStart
		e.fail(failure(kind, fmt.Sprintf("cannot start %q: %v", args[0], err)))
		return nil
	}
	e.pid, e.watched[watchExit].Fd = pid, int32(pidfd)
	return nil
}

func (e *execution) outputOpen() bool {
	return e.watched[watchStdout].Fd >= 0 || e.watched[watchStderr].Fd >= 0
}

// supervise forwards output and enforces the limits until all processes have ended, the time for background processes is over, or the
// unit has failed.
func (e *execution) supervise() error {
	limits, background := newLimiter(e), backgroundWait{unit: e.unit}
	for e.done.GetFailure() == nil {
		start, timeout, hasExited := time.Now(), limits.untilDue()+time.Millisecond, e.hasExited() // poll rounds down
		if hasExited {
			var err error
			if timeout, err = background.nextPoll(); err != nil || timeout == 0 {
				return errors.Join(err, e.recordBackground())
			}
		} else if e.restart != nil {
			timeout = min(timeout, e.restart.watcher.UntilDue()+time.Millisecond)
		}
		if _, err := e.poll(timeout); err != nil {
			return err
		}
		if hasExited {
			background.count(start)
		}
		if left, err := e.reap(unix.WNOHANG); err != nil || !left {
			return err
		}
		if err := errors.Join(limits.check(), e.watchRestartFiles()); err != nil {
			return err
		}
	}
	return nil
}

// recordBackground records the processes that are still running, and will be killed.
func (e *execution) recordBackground() error {
	processes, err := unitProcesses()
	for _, status := range processes {
		if isZombie := strings.HasPrefix(status.line("State:"), "Z") && status.number("Threads") <= 1; status != "" && !isZombie {
			e.killed = append(e.killed, status.name())
		}
	}
	return err
}

// poll waits for output, a request or the command's exit, and handles the first two. It reports false if nothing happened.
func (e *execution) poll(timeout time.Duration) (bool, error) {
	if e.in.Buffered() {
		return true, e.receive()
	}
	n, err := unix.Poll(e.watched[:], int(timeout.Milliseconds()))
	if errors.Is(err, unix.EINTR) {
		return true, nil
	} else if err != nil {
		return false, fmt.Errorf("wait for the unit: %w", err)
	}
	if e.watched[watchAgent].Revents != 0 {
		err = e.receive()
	}
	return n > 0, errors.Join(err, e.forward(watchStdout, e.sendStdout), e.forward(watchStderr, e.sendStderr))
}

func (e *execution) receive() error {
	request, err := e.nextRequest()
	if err != nil {
		return err
	}
	return e.handleRequest(request)
}

func (e *execution) forward(stream int, send func([]byte) error) error {
	pipe := &e.watched[stream]
	if pipe.Revents&unix.POLLIN == 0 {
		if pipe.Revents != 0 {
			closeAll(&pipe.Fd)
		}
		return nil
	}
	n, err := unix.Read(int(pipe.Fd), e.buf)
	if errors.Is(err, unix.EAGAIN) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read the unit's output: %w", err)
	}
	return send(e.buf[:n])
}

// reap collects the processes that have ended, and reports whether others are left.
func (e *execution) reap(options int) (left bool, err error) {
	for {
		var status unix.WaitStatus
		var usage unix.Rusage
		pid, err := unix.Wait4(-1, &status, options|unix.WALL, &usage)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case errors.Is(err, unix.ECHILD):
			return false, nil
		case err != nil || pid == 0:
			return true, err
		case pid == e.pid:
			e.exited(status)
		}
		e.done.MemoryBytes = max(e.done.GetMemoryBytes(), uint64(usage.Maxrss)<<10)
	}
}

func (e *execution) exited(status unix.WaitStatus) {
	e.pid = 0
	closeAll(&e.writers[0], &e.writers[1], &e.watched[watchExit].Fd)
	if status.Exited() {
		e.done.ExitCode = uint32(status.ExitStatus())
		return
	}
	signal := status.Signal()
	e.done.ExitCode = exitSignalBase + uint32(signal)
	if signal == unix.SIGKILL && e.done.GetFailure() == nil { // else this process has sent it
		e.done.Killed = true
	}
	e.fail(failure(gridv1.FailureKind_FAILURE_KIND_CRASH, fmt.Sprintf("ended by signal %s (%v)", unix.SignalName(signal), signal)))
}

var errNotProcessOne = errors.New("refusing to signal the unit's processes: the sandbox is not process 1 of a PID namespace")

// killAll ends every other process of the sandbox's PID namespace. Outside such a namespace, the signal would reach all of the
// user's processes, so only process 1 may send it. kill is the system call.
func (e *execution) killAll(kill func(pid int, signal unix.Signal) error) error {
	if os.Getpid() != 1 {
		return errNotProcessOne
	}
	if left, err := e.reap(unix.WNOHANG); err != nil || !left {
		return err
	}
	if err := signalAll(kill, unix.SIGKILL); err != nil {
		return fmt.Errorf("kill the unit's processes: %w", err)
	}
	_, err := e.reap(0)
	return err
}

// signalAll sends a signal to every other process of the sandbox's PID namespace; see killAll.
func signalAll(kill func(pid int, signal unix.Signal) error, signal unix.Signal) error {
	if os.Getpid() != 1 {
		return errNotProcessOne
	}
	return jobs.Ignore(kill(-1, signal), unix.ESRCH)
}
