package sandbox

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/windows"

	"idlegrid/agent/executor/internal/host"
	gridv1 "idlegrid/proto/grid/v1"
)

// execution is one start of a unit's command, with all the processes that it starts. Goroutines wait for its output and
// exit, and pass what is to be done to the goroutine that owns the unit.
type execution struct {
	*unit
	events  chan func() error // closed when the command has exited and its output has ended
	sources sync.WaitGroup
	exited  bool
}

// execute runs the command once. Afterwards no process of the unit is left.
func (u *unit) execute() (err error) {
	if u.job, err = host.NewJob(MaxTasks); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, u.job.Close()) }()
	if err := u.job.LimitMemory(u.load.GetMemoryBytes()); err != nil {
		return err
	}
	e := &execution{unit: u, events: make(chan func() error)}
	if err := e.start(); err != nil {
		return err
	}
	go func() {
		e.sources.Wait()
		close(e.events)
	}()
	limits := newLimiter(e)
	if err := errors.Join(e.supervise(limits), u.job.Kill()); err != nil {
		return err
	}
	for handle := range e.events { // forward what is left in the pipes
		if err := handle(); err != nil {
			return err
		}
	}
	if err := u.workspace.checkFolders(); err != nil {
		u.fail(exitFailure(err))
	}
	cpu, err := u.job.CPU()
	u.unitsCPU += cpu
	err = errors.Join(err, limits.checkProcesses())
	if code := u.done.GetExitCode(); code>>28 == 0xc { // an NTSTATUS error, such as an access violation or a missing DLL
		text := fmt.Sprintf("ended by exception %#x (%v)", code, windows.NTStatus(code))
		u.fail(failure(gridv1.FailureKind_FAILURE_KIND_CRASH, explainBlock(text, host.IsBlockedStatus(code))))
	}
	return err
}

// explainBlock adds the cause to a failure's text. A block remains the unit's failure, because a unit chooses its exit code and
// every PC may refuse its program. The steward discounts the failure if the unit succeeds elsewhere.
func explainBlock(text string, blocked bool) string {
	if blocked {
		return "application control or a virus scanner blocked a program: " + text
	}
	return text
}

func (e *execution) start() error {
	path := os.DevNull
	if name := cmp.Or(e.request.GetStdin(), e.load.GetStdin()); name != "" {
		path = filepath.Join(e.paths.staged, name)
	}
	stdin, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("open standard input: %w", err)
	}
	defer stdin.Close()
	stdout, err := e.pipeTo(e.sendStdout)
	if err != nil {
		return err
	}
	defer stdout.Close()
	stderr, err := e.pipeTo(e.sendStderr)
	if err != nil {
		return err
	}
	defer stderr.Close()
	args := e.request.GetArgs()
	process, err := e.startCommand(args, e.environment(e.request.GetEnv()), [3]*os.File{stdin, stdout, stderr})
	if err != nil {
		kind := gridv1.FailureKind_FAILURE_KIND_CRASH // the PC may be at fault
		if errors.Is(err, windows.ERROR_BAD_EXE_FORMAT) {
			kind = gridv1.FailureKind_FAILURE_KIND_INPUT
		}
		e.done.ExitCode = ExitCannotStart
		e.fail(failure(kind, explainBlock(fmt.Sprintf("cannot start %q: %v", args[0], host.WithErrorCode(err)), host.IsBlocked(err))))
		return nil
	}
	e.sources.Go(func() {
		state, err := process.Wait()
		e.events <- func() error {
			e.exited, e.done.ExitCode = true, uint32(state.ExitCode())
			return err
		}
	})
	return nil
}

// pipeTo returns the write end of a pipe whose data is passed to send.
func (e *execution) pipeTo(send func([]byte) error) (*os.File, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	e.sources.Go(func() {
		defer r.Close()
		if _, err := io.Copy(eventWriter{e.events, send}, r); err != nil {
			e.events <- func() error { return fmt.Errorf("read the unit's output: %w", err) }
		}
	})
	return w, nil
}

type eventWriter struct {
	events chan<- func() error
	send   func([]byte) error
}

func (w eventWriter) Write(p []byte) (int, error) {
	data := bytes.Clone(p)
	w.events <- func() error { return w.send(data) }
	return len(p), nil
}

// supervise forwards output and enforces the limits until all processes have ended, the time for background processes is over, or the
// unit has failed.
func (e *execution) supervise(limits *limiter) (err error) {
	tick, events, background := time.Tick(checkInterval), e.events, backgroundWait{unit: e.unit}
	for err == nil && e.done.GetFailure() == nil {
		var poll <-chan time.Time
		if e.exited {
			programs, err := e.job.Programs()
			if err != nil || len(programs) == 0 {
				return err
			}
			interval, err := background.nextPoll()
			if err != nil || interval == 0 {
				e.killed = append(e.killed, programs...)
				return err
			}
			poll = time.After(interval)
		}
		start := time.Now()
		select {
		case <-poll:
		case handle, open := <-events:
			if open {
				err = handle()
			} else {
				events = nil
			}
		case request, open := <-e.requests:
			if !open {
				return e.receiveErr
			}
			err = e.handleRequest(request)
		case <-e.restartFilesDue():
			err = e.watchRestartFiles()
		case <-tick:
			err = limits.check()
		}
		if poll != nil {
			background.count(start)
		}
	}
	return err
}

// checkProcesses reports what the Job Object has enforced.
func (l *limiter) checkProcesses() error {
	peak, err := l.job.PeakMemory()
	if l.job.ExceededMemory(peak) {
		l.fail(failure(gridv1.FailureKind_FAILURE_KIND_MEMORY, MemoryText(l.load.GetMemoryBytes())))
	}
	l.done.MemoryBytes = max(l.done.GetMemoryBytes(), peak)
	return err
}
