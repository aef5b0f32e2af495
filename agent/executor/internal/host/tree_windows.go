package host

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/windows"
)

// Windows has no documented way to freeze a job at once, so processes could resume each other while they are suspended one
// by one. A frozen tree that still uses frozenAllowance of CPU time is killed.
const (
	frozenAllowance     = time.Second
	frozenCheckInterval = 500 * time.Millisecond
)

// jobTree is a Tree in a Job.
type jobTree struct {
	mu        sync.Mutex
	seat      *Seat                      // nil after Leave
	suspended map[uintptr]windows.Handle // by process ID; nil unless frozen
	watchdog  *time.Timer
	cpu       time.Duration
}

// JoinTree takes in a child that has not started another process yet.
func (g *Group) JoinTree(p *os.Process, l TreeLimits) (Tree, error) {
	seat, err := newSeat(p, l.Tasks)
	if err != nil {
		return nil, err
	}
	seat.job.limitCPU(l.Cores, g.priority)
	return &jobTree{seat: seat}, nil
}

func (t *jobTree) Freeze() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.suspended = map[uintptr]windows.Handle{}
	_, err := t.suspendNew()
	t.watch(t.measureCPU() + frozenAllowance)
	return err
}

// watch kills the tree if its CPU time exceeds limit before it is thawed. The caller holds t.mu.
func (t *jobTree) watch(limit time.Duration) {
	var timer *time.Timer
	timer = time.AfterFunc(frozenCheckInterval, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.watchdog == timer && (t.measureCPU() <= limit || t.seat.job.Kill() != nil) {
			timer.Reset(frozenCheckInterval)
		}
	})
	t.watchdog = timer
}

// Frozen also suspends the processes that were started while Freeze ran.
func (t *jobTree) Frozen() (bool, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.suspended == nil {
		return false, nil
	}
	found, err := t.suspendNew()
	return !found, err
}

// suspendNew suspends the processes that are not suspended yet, and reports whether there were any.
func (t *jobTree) suspendNew() (found bool, err error) {
	pids, err := t.seat.job.processes()
	for _, pid := range pids {
		if t.suspended[pid] == 0 {
			found, err = true, errors.Join(err, t.suspend(pid))
		}
	}
	return found, err
}

func (t *jobTree) suspend(pid uintptr) error {
	process, openErr := windows.OpenProcess(windows.PROCESS_SUSPEND_RESUME, false, uint32(pid))
	// The process may have ended, and its ID may already belong to another program.
	if pids, err := t.seat.job.processes(); err != nil || !slices.Contains(pids, pid) {
		if openErr == nil {
			err = errors.Join(err, windows.CloseHandle(process))
		}
		return err
	}
	switch {
	case errors.Is(openErr, windows.ERROR_INVALID_PARAMETER):
		return nil // it is still being created; Frozen tries again
	case openErr != nil:
		return fmt.Errorf("open process %d: %w", pid, openErr)
	}
	t.suspended[pid] = process
	return control(suspendProcess, process)
}

func (t *jobTree) Thaw() (err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, process := range t.suspended {
		err = errors.Join(err, control(resumeProcess, process))
	}
	return errors.Join(err, t.forgetSuspended())
}

func (t *jobTree) forgetSuspended() (err error) {
	for _, process := range t.suspended {
		err = errors.Join(err, windows.CloseHandle(process))
	}
	t.suspended, t.watchdog = nil, nil
	return err
}

// Limit does nothing: the sandbox limits each unit in a nested Job, and reports when it runs out of memory.
func (t *jobTree) Limit(uint64) error { return nil }
func (t *jobTree) OutOfMemory() bool  { return false }
func (t *jobTree) Contained() bool    { return true }

func (t *jobTree) CPU() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.measureCPU()
}

// measureCPU returns the last known value if the job cannot be queried.
func (t *jobTree) measureCPU() time.Duration {
	if t.seat != nil {
		if cpu, err := t.seat.job.CPU(); err == nil {
			t.cpu = cpu
		}
	}
	return t.cpu
}

func (t *jobTree) Memory() (sum uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.seat == nil {
		return 0
	}
	pids, _ := t.seat.job.processes() // fails only for invalid arguments
	for _, pid := range pids {
		n, _ := MemoryOf(int(pid)) // 0 if it has ended
		sum += n
	}
	return sum
}

// Leave waits for the end of all processes, because their files cannot be deleted before.
func (t *jobTree) Leave() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	err := errors.Join(t.forgetSuspended(), t.seat.job.Kill())
	t.measureCPU()
	err = errors.Join(err, t.seat.Leave())
	t.seat = nil
	return err
}

// Suspend suspends all processes of the job, independently of a Tree that contains them. Call resume even after an error.
func (j *Job) Suspend() (resume func() error, err error) {
	const maxRounds = 100
	t := &jobTree{seat: &Seat{job: j}, suspended: map[uintptr]windows.Handle{}}
	for range maxRounds {
		if all, err := t.Frozen(); all || err != nil {
			return t.Thaw, err
		}
	}
	return t.Thaw, errors.New("the program starts processes faster than they can be suspended")
}
