package host

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"

	"golang.org/x/sys/unix"
)

// cpuPeriod is the period of a tree's CPU limit, in microseconds. It is short because a throttled process freezes only when
// it runs again.
const cpuPeriod = 20_000

// JoinTree takes in a child that is PID 1 of its namespace and has not started another process yet.
func (g *Group) JoinTree(p *os.Process, l TreeLimits) (Tree, error) {
	seat, err := g.Join(p)
	if err != nil {
		return nil, err
	}
	if seat.folder == "" {
		return &signalTree{Seat: seat}, nil
	}
	enable(filepath.Dir(g.units), "pids")
	enable(g.units, "cpu", "pids")
	t := &cgroupTree{Seat: seat}
	return t, errors.Join(
		t.configure("pids.max", strconv.Itoa(l.Tasks)),
		// The extra twentieth of a core keeps PID 1's own work from throttling the unit.
		t.configure("cpu.max", fmt.Sprint(l.Cores*cpuPeriod+cpuPeriod/20, cpuPeriod)),
		// A pipeline that lost one process could still exit with success and half a result.
		t.configure("memory.oom.group", "1"),
	)
}

// cpuRecord remembers a tree's highest CPU time, for when its processes are gone.
type cpuRecord struct {
	mu      sync.Mutex
	highest time.Duration
	closed  bool
}

func (r *cpuRecord) update(measure func() time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.highest = max(r.highest, measure())
	}
	return r.highest
}

func (r *cpuRecord) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

// cgroupTree is a Tree in a cgroup of its own.
type cgroupTree struct {
	*Seat
	cpu         cpuRecord
	outOfMemory atomic.Bool
}

// configure writes a setting, unless its controller is not delegated.
func (t *cgroupTree) configure(name, value string) error {
	return durable.IgnoreMissing(write(t.folder, name, value))
}

// counter returns a number from one of the cgroup's files, or 0 if the cgroup or the controller does not exist.
func (t *cgroupTree) counter(file, key string) (n uint64) {
	text, _ := os.ReadFile(filepath.Join(t.folder, file))
	_, rest, _ := strings.Cut("\n"+string(text), "\n"+key+" ")
	_, _ = fmt.Sscan(rest, &n)
	return n
}

func (t *cgroupTree) Limit(bytes uint64) error {
	limit := strconv.FormatUint(bytes, 10)
	return errors.Join(t.configure("memory.max", limit), t.configure("memory.swap.max", limit))
}

func (t *cgroupTree) CPU() time.Duration {
	return t.cpu.update(func() time.Duration { return time.Duration(t.counter("cpu.stat", "usage_usec")) * time.Microsecond })
}

func (t *cgroupTree) Memory() uint64 {
	if n := t.counter("memory.stat", "anon") + t.counter("memory.stat", "shmem"); n > 0 {
		return n
	}
	return treeMemory(t.process.Pid)
}

func (t *cgroupTree) Contained() bool   { return true }
func (t *cgroupTree) OutOfMemory() bool { return t.outOfMemory.Load() }

func (t *cgroupTree) Leave() error {
	t.CPU()
	t.cpu.close()
	t.outOfMemory.Store(t.counter("memory.events", "oom") > 0)
	return t.Seat.Leave()
}

// signalTree is a Tree whose processes are found in /proc and stopped by signals.
type signalTree struct {
	*Seat
	cpu cpuRecord

	mu     sync.Mutex // keeps Frozen from stopping a process after Thaw
	frozen bool
}

func (t *signalTree) Freeze() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.frozen = true
	_, err := t.stop()
	return err
}

// Frozen also stops the processes that were forked while Freeze ran.
func (t *signalTree) Frozen() (bool, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.frozen {
		return false, nil
	}
	return t.stop()
}

// stop signals every process that is not stopped, and reports whether none of them could run.
func (t *signalTree) stop() (still bool, err error) {
	still = true
	walkTree(t.process.Pid, func(pid int) {
		fields := statFields(pid)
		if len(fields) == 0 || fields[fieldState] == "T" {
			return
		}
		// A process in state D stops before it runs its own code again. It may be waiting for a stopped child of vfork.
		still = still && strings.ContainsAny(fields[fieldState], "DZX")
		err = errors.Join(err, signal(pid, unix.SIGSTOP))
	})
	return still, err
}

func (t *signalTree) Thaw() (err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.frozen = false
	var pids []int // listed first, because running processes change the tree
	walkTree(t.process.Pid, func(pid int) { pids = append(pids, pid) })
	for _, pid := range slices.Backward(pids) { // children first: a group orphaned with a stopped member gets SIGHUP
		err = errors.Join(err, signal(pid, unix.SIGCONT))
	}
	return err
}

func (t *signalTree) CPU() time.Duration {
	return t.cpu.update(func() time.Duration { return TreeCPU(t.process.Pid) })
}

// TreeCPU returns the CPU time of a process and its descendants.
func TreeCPU(root int) (sum time.Duration) {
	walkTree(root, func(pid int) {
		cpu, _ := sumTicks(pid, fieldUser, fieldChildrenSystem) // a process that has ended counts in its parent
		sum += cpu
	})
	return sum
}

func (t *signalTree) Memory() uint64    { return treeMemory(t.process.Pid) }
func (t *signalTree) Contained() bool   { return false }
func (t *signalTree) OutOfMemory() bool { return false }

func (t *signalTree) Leave() error {
	t.cpu.close()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.frozen = false
	return nil
}

func signal(pid int, s unix.Signal) error {
	return jobs.Ignore(unix.Kill(pid, s), unix.ESRCH)
}

func treeMemory(root int) (sum uint64) {
	walkTree(root, func(pid int) {
		n, _ := MemoryOf(pid) // 0 if it has ended
		sum += n
	})
	return sum
}

// walkTree visits a process and then its descendants. Processes that end meanwhile are skipped.
func walkTree(pid int, visit func(pid int)) {
	visit(pid)
	dir := fmt.Sprintf("/proc/%d/task", pid)
	tasks, _ := os.ReadDir(dir)
	for _, task := range tasks {
		children, _ := os.ReadFile(filepath.Join(dir, task.Name(), "children"))
		for field := range strings.FieldsSeq(string(children)) {
			if child, err := strconv.Atoi(field); err == nil && child > 0 {
				walkTree(child, visit)
			}
		}
	}
}
