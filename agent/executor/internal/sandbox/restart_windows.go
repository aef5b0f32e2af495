package sandbox

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/windows"
)

const (
	// drainTime is how long the pipes of a paused command must be silent to count as empty. It also lets system calls finish,
	// because Windows suspends a thread only after them.
	drainTime = 20 * time.Millisecond
	// maxDrainReads is more reads than a full pipe takes.
	maxDrainReads = 1024
)

func (w *workspace) areas() []area {
	return []area{
		{name: workArea, written: filepath.Base(string(w.work)), visible: string(w.work), inputs: w.inputs},
		{name: homeArea, written: filepath.Base(string(w.home)), visible: string(w.home)},
	}
}

func (e *execution) hasExited() bool { return e.exited }

// restartFilesDue returns a channel that is ready when the restart files are to be polled, or nil if they are not.
func (e *execution) restartFilesDue() <-chan time.Time {
	if e.restart == nil || e.exited {
		return nil
	}
	return time.After(e.restart.watcher.UntilDue())
}

// cpu returns the CPU time of this run so far, including that of live processes.
func (e *execution) cpu() time.Duration {
	running, _ := e.job.CPU() // execute reports a failure of this query when the command has ended.
	return e.unreportedCPU() + running
}

// pause suspends all processes of the unit. The caller calls resume even after an error.
func (e *execution) pause() (resume func() error, err error) { return e.job.Suspend() }

// checkPaused has nothing to check. Windows counts suspensions, so thawing the sandbox does not end a pause.
func (*execution) checkPaused() error { return nil }

// drain forwards the output that a paused command has left in its pipes.
func (e *execution) drain() error {
	for range maxDrainReads {
		select {
		case handle, open := <-e.events:
			if !open {
				return nil
			}
			if err := handle(); err != nil {
				return err
			}
		case <-time.After(drainTime):
			return nil
		}
	}
	return nil
}

// hasWriter reports whether any process has the file open or mapped for writing. Windows then refuses a reader that does not
// share it with writers. The unit must be paused, or this could make it fail to open the file.
func hasWriter(f *os.File) (bool, error) {
	name, err := windows.UTF16PtrFromString(extendedPath(f.Name()))
	if err != nil {
		return false, err
	}
	handle, err := windows.CreateFile(name, windows.GENERIC_READ, windows.FILE_SHARE_READ|windows.FILE_SHARE_DELETE, nil,
		windows.OPEN_EXISTING, windows.FILE_FLAG_OPEN_REPARSE_POINT, 0)
	if errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
		return true, nil
	} else if err != nil {
		return false, &os.PathError{Op: "open", Path: f.Name(), Err: err}
	}
	return false, windows.CloseHandle(handle)
}

// extendedPath lifts the limit of 260 characters from a path on a drive.
func extendedPath(path string) string {
	if len(filepath.VolumeName(path)) != len("C:") {
		return path
	}
	return `\\?\` + filepath.Clean(path)
}
