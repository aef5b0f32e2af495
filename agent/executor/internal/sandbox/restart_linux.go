package sandbox

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/agent/executor/internal/host"
)

const (
	// pausePolls bounds the wait for processes to stop. It counts polls instead of time, because the sandbox may be frozen.
	pausePolls, pausePollInterval = 200, time.Millisecond
	// maxDrainReads is more reads than a full pipe takes.
	maxDrainReads = 64
)

var errNotPaused = errors.New("the program could not be paused for a copy of its files")

func (w *workspace) areas() []area {
	return []area{
		{name: workArea, written: filepath.Base(changesDir), visible: w.dir, inputs: InputDir, isLayer: !w.copies},
		{name: "out", written: OutputDir[1:], visible: OutputDir},
		{name: homeArea, written: HomeDir[1:], visible: HomeDir},
	}
}

func (e *execution) hasExited() bool { return e.pid == 0 }

// cpu returns the CPU time of this run so far, including that of live processes.
func (e *execution) cpu() time.Duration {
	return max(host.TreeCPU(os.Getpid())-e.reported, e.unreportedCPU()) // TreeCPU rounds down to clock ticks.
}

// pause stops all processes of the unit. The caller calls resume even after an error.
func (e *execution) pause() (resume func() error, err error) {
	resume = func() error { return signalAll(unix.Kill, unix.SIGCONT) }
	if err := signalAll(unix.Kill, unix.SIGSTOP); err != nil {
		return resume, err
	}
	for range pausePolls {
		if err = e.checkPaused(); err == nil {
			break
		}
		time.Sleep(pausePollInterval)
	}
	return resume, err
}

// checkPaused returns an error if any thread of the unit can run. An agent without a cgroup ends a pause when it thaws the sandbox.
func (*execution) checkPaused() error {
	threads, err := filepath.Glob("/proc/[0-9]*/task/*")
	for _, thread := range threads {
		if thread = strings.TrimPrefix(thread, "/proc/"); strings.HasPrefix(thread, "1/") {
			continue
		}
		if state := readProcFile(thread, "status").line("State:"); state != "" && !strings.ContainsAny(state[:1], "TZX") {
			return errNotPaused
		}
	}
	return err
}

// drain forwards the output that a paused command has left in its pipes.
func (e *execution) drain() error {
	for range maxDrainReads {
		if ready, err := e.poll(0); err != nil || !ready {
			return err
		}
	}
	return nil
}

// hasWriter reports whether any process has the file open or mapped for writing. The kernel grants no read lease then.
// Closing f ends the lease.
func hasWriter(f *os.File) (bool, error) {
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	if errors.Is(err, unix.EAGAIN) {
		return true, nil
	}
	return false, os.NewSyscallError("check for open files with F_SETLEASE", err)
}
