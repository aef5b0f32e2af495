package host

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/windows"
)

// Group is where the children of one pool stand: each in a job object of its own.
type Group struct{ priority Priority }

// OpenGroup returns a group. There are no cgroups here: the folder is not looked at.
func OpenGroup(_ string, p Priority) *Group { return &Group{p} }

// String says how children are frozen and what keeps them back.
func (g *Group) String() string {
	if g.priority == Idle {
		return "NtSuspendProcess, IDLE_PRIORITY_CLASS"
	}
	return "NtSuspendProcess, BELOW_NORMAL_PRIORITY_CLASS"
}

// Close does nothing.
func (g *Group) Close() error { return nil }

// Seat is one child's place in a group: a job object, which ends the child with the last handle to it.
type Seat struct {
	job     *Job
	process windows.Handle
}

// Join takes a child in that was just started, and makes it end with this process.
//
// The child is in the job only after it has started. That is no gap, since it is this very program, and
// starts no process itself.
func (g *Group) Join(p *os.Process) (*Seat, error) { return newSeat(p, 1) }

func newSeat(p *os.Process, processes int) (*Seat, error) {
	job, err := NewJob(processes)
	if err != nil {
		return nil, err
	}
	s := &Seat{job: job}
	const access = windows.PROCESS_SET_QUOTA | windows.PROCESS_TERMINATE | windows.PROCESS_SUSPEND_RESUME
	if s.process, err = windows.OpenProcess(access, false, uint32(p.Pid)); err == nil {
		err = job.Add(s.process)
	}
	if err != nil {
		return nil, fmt.Errorf("put an executor into a job object: %w", errors.Join(err, s.Leave()))
	}
	return s, nil
}

// Freeze suspends the child. It must not be called twice without a Thaw in between: Windows counts.
func (s *Seat) Freeze() error { return control(suspendProcess, s.process) }

// Thaw lets it go on.
func (s *Seat) Thaw() error { return control(resumeProcess, s.process) }

// These functions are undocumented, but stable: debuggers use them.
var (
	suspendProcess = windows.NewLazySystemDLL("ntdll.dll").NewProc("NtSuspendProcess")
	resumeProcess  = windows.NewLazySystemDLL("ntdll.dll").NewProc("NtResumeProcess")
)

func control(call *windows.LazyProc, process windows.Handle) error {
	status, _, _ := call.Call(uintptr(process))
	if status != 0 && windows.NTStatus(status) != windows.STATUS_PROCESS_IS_TERMINATING {
		return fmt.Errorf("%s: %w", call.Name, windows.NTStatus(status))
	}
	return nil
}

// Frozen says that a child stands still for which Freeze was called: it has suspended every thread.
func (s *Seat) Frozen() (bool, error) { return true, nil }

// Limit bounds the memory that the child has been promised, in bytes: above it the child fails.
func (s *Seat) Limit(bytes uint64) error {
	s.job.limits.ProcessMemoryLimit = uintptr(bytes)
	return s.job.enforce(windows.JOB_OBJECT_LIMIT_PROCESS_MEMORY)
}

// Leave gives the place up: the child has ended, or ends now.
func (s *Seat) Leave() error {
	err := s.job.Close()
	if s.process != 0 {
		err = errors.Join(err, windows.CloseHandle(s.process))
	}
	return err
}
