package gridtest

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/eviction"
	"idlegrid/jobs/record"
)

// Unit is a unit that is about to run.
type Unit struct {
	Program jobs.Digest
	Number  uint64
	On      *Machine
}

// Result is what becomes of a unit.
type Result struct {
	Takes   time.Duration
	Outcome record.Outcome
	Failure jobs.Failure  // zero: it succeeds
	Err     error         // the machine's own fault: the unit has not run
	Saves   bool          // it gives checkpoints
	Blocks  time.Duration // how long it takes CPU time, and none after that; 0: all the time
	Spoils  int           // checkpoints from this one on are garbage, if above zero
	Memory  uint64        // bytes that it needs after half of its time; it is killed then if its limit is lower
}

// Work says what becomes of units. It is called when one starts, by many at once.
type Work func(Unit) Result

// Compute is what the programs of gridtest compute.
func Compute(program jobs.Digest, unit uint64) record.Outcome {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(program[:], unit))
	return record.Outcome{Stdout: fmt.Appendf(nil, "%d %x\n", unit, sum[:8])}
}

// Takes lets every unit take that long and compute what it should.
func Takes(d time.Duration) Work {
	return func(u Unit) Result { return Result{Takes: d, Outcome: Compute(u.Program, u.Number)} }
}

// UnitRun is a run of a unit.
type UnitRun struct {
	Unit
	ID, Of  int // a number of its own, and that of the run from whose checkpoint it went on; 0: of none
	Started time.Time
	Ended   time.Time // zero: it runs, or was stopped before its end
	// From and Reached say how much of its time the unit had behind it at the start, by a checkpoint, and when it
	// ended or was stopped; Running, that it was not.
	From, Reached time.Duration
	Running       bool
	Failed        bool
	Cut           bool // the power of its machine was cut, or it ended while that was done: nobody hears of it

	Stopped time.Time // when it ended, with or without a result
	Err     error     // why it has no result
	IsCopy  bool      // another run of the unit was computing when it started

	pace *pace // nil until it has a slot or waits for one
}

// Progress returns the CPU time of this run so far, and whether it is computing now.
func (r *UnitRun) Progress() (cpu time.Duration, computing bool) {
	if r.Running && r.pace != nil {
		return r.pace.so()
	}
	return max(0, r.Reached-r.From), false
}

// Computing reports whether the run has neither ended nor been frozen.
func (r *UnitRun) Computing() bool {
	_, computing := r.Progress()
	return computing
}

// startCost is what CPU time an agent itself takes for each unit that it starts.
const startCost = time.Second

// runs is what ran where, in the whole grid, and how.
type runs struct {
	mu      sync.Mutex // guards everything below
	work    Work
	prepare func(*executor.Program) error // nil: programs are good
	all     map[jobs.Digest]map[uint64][]*UnitRun
	started int
	now     map[*UnitRun]struct{}
}

// Work says what becomes of the units that start from now on.
func (g *Grid) Work(w Work) {
	g.runs.mu.Lock()
	defer g.runs.mu.Unlock()
	g.runs.work = w
}

// Prepare is called with each program that a machine gets ready from now on; its error is what comes of that.
func (g *Grid) Prepare(f func(*executor.Program) error) {
	g.runs.mu.Lock()
	defer g.runs.mu.Unlock()
	g.runs.prepare = f
}

// FailPreparing makes every program fail to load on this machine.
func (m *Machine) FailPreparing(err error) {
	m.grid.runs.mu.Lock()
	defer m.grid.runs.mu.Unlock()
	m.prepareErr = err
}

// Running returns how many units run now.
func (g *Grid) Running() int {
	g.runs.mu.Lock()
	defer g.runs.mu.Unlock()
	return len(g.runs.now)
}

// InHand returns what runs now on some machines.
func (g *Grid) InHand(on ...*Machine) []UnitRun {
	g.runs.mu.Lock()
	defer g.runs.mu.Unlock()
	var out []UnitRun
	for r := range g.runs.now {
		if slices.Contains(on, r.On) {
			out = append(out, *r)
		}
	}
	return out
}

// Started returns how many runs were started so far.
func (g *Grid) Started() int {
	g.runs.mu.Lock()
	defer g.runs.mu.Unlock()
	return g.runs.started
}

// runner stands for the executor of a machine: units take time and nothing else.
type runner struct {
	m     *Machine
	speed *executor.Speedometer

	mu       sync.Mutex // guards everything below and the paces
	allowed  int
	computed time.Duration // by units that have ended
	paces    []*pace       // of all units that run or wait to, in the order in which they began
}

// pace is how far a unit is, and whether it goes on.
type pace struct {
	runner  *runner
	went    time.Duration // before since
	since   time.Time     // when it began to go on; zero: it is frozen
	changed chan struct{}
	tell    func(frozen bool)
	unit    *executor.Unit
	memory  uint64
	paused  bool
	kill    context.CancelCauseFunc
	dropped bool
}

// Speed implements an optional method of the worker's Runner.
func (r *runner) Speed() uint32 { return r.speed.Speed() }

// Allow implements the worker's Runner.
func (r *runner) Allow(n int) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.allowed = n
	r.apply()
	return nil
}

// apply freezes and thaws units as they are allowed to go on.
func (r *runner) apply() {
	running := 0
	for _, p := range r.paces {
		frozen := p.paused || running >= r.allowed
		if frozen != p.since.IsZero() {
			p.set(frozen)
		}
		if !frozen {
			running++
		}
	}
}

// SetPaused implements an optional method of the worker's Runner.
func (r *runner) SetPaused(u *executor.Unit, paused bool) bool {
	return r.withPace(u, func(p *pace) {
		p.paused = paused
		r.apply()
	})
}

// PausedMemory implements an optional method of the worker's Runner.
func (r *runner) PausedMemory(u *executor.Unit) (bytes uint64, ok bool) {
	ok = r.withPace(u, func(p *pace) { bytes = p.memory })
	return bytes, ok
}

// EvictFrozen implements an optional method of the worker's Runner.
func (r *runner) EvictFrozen(maxBytes uint64, unsaved map[*executor.Unit]time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var frozen []eviction.Candidate[*pace]
	for _, p := range r.paces {
		if p.since.IsZero() && !p.paused && !p.dropped {
			frozen = append(frozen, eviction.Candidate[*pace]{Process: p, Memory: p.memory, Unsaved: unsaved[p.unit]})
		}
	}
	for _, p := range eviction.Choose(frozen, maxBytes) {
		p.dropped = true
		p.kill(executor.ErrDropped)
	}
}

// withPace calls use under the runner's mutex, and reports whether the unit is running.
func (r *runner) withPace(u *executor.Unit, use func(*pace)) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.paces, func(p *pace) bool { return p.unit == u })
	if i >= 0 {
		use(r.paces[i])
	}
	return i >= 0
}

// set freezes a unit or lets it go on.
func (p *pace) set(frozen bool) {
	if frozen {
		p.went += time.Since(p.since)
		p.since = time.Time{}
	} else {
		p.since = time.Now()
	}
	if p.tell != nil {
		p.tell(frozen)
	}
	await.Wake(p.changed)
}

// begin lets a unit begin, or wait to.
func (r *runner) begin(u *executor.Unit, memory uint64, kill context.CancelCauseFunc) *pace {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := &pace{runner: r, changed: make(chan struct{}, 1), tell: u.Frozen, unit: u, memory: memory, kill: kill}
	r.paces = append(r.paces, p)
	if r.apply(); p.since.IsZero() && p.tell != nil {
		p.tell(true)
	}
	return p
}

func (p *pace) end() {
	r := p.runner
	r.mu.Lock()
	defer r.mu.Unlock()
	r.computed += p.elapsed()
	r.paces = slices.DeleteFunc(r.paces, func(o *pace) bool { return o == p })
	r.apply()
}

// so returns how long the unit has gone on, and whether it does.
func (p *pace) so() (far time.Duration, going bool) {
	p.runner.mu.Lock()
	defer p.runner.mu.Unlock()
	return p.elapsed(), !p.since.IsZero()
}

// elapsed returns how long the unit has run. The caller holds the runner's mutex.
func (p *pace) elapsed() time.Duration {
	if p.since.IsZero() {
		return p.went
	}
	return p.went + time.Since(p.since)
}

// Computed returns how long units have run, not counting frozen time, since the machine's agent started.
func (m *Machine) Computed() time.Duration {
	r := m.runner
	r.mu.Lock()
	defer r.mu.Unlock()
	sum := r.computed
	for _, p := range r.paces {
		sum += p.elapsed()
	}
	return sum
}

// HasFreeSlot reports whether the agent of a machine that is on may run one more unit.
func (m *Machine) HasFreeSlot() bool {
	r := m.runner
	r.mu.Lock()
	defer r.mu.Unlock()
	return !m.StoreOnly && len(r.paces) < r.allowed
}

// Prepare implements the worker's Runner.
func (r *runner) Prepare(_ context.Context, p *executor.Program) error {
	runs := &r.m.grid.runs
	runs.mu.Lock()
	prepare, err := runs.prepare, r.m.prepareErr
	runs.mu.Unlock()
	if prepare == nil || err != nil {
		return err
	}
	return prepare(p)
}

// Run implements the worker's Runner. A job's first argument is the number of the unit.
func (r *runner) Run(ctx context.Context, prog *executor.Program, u *executor.Unit) (executor.Result, error) {
	number, err := strconv.ParseUint(u.Args[0], 10, 64)
	if err != nil {
		return executor.Result{}, err
	}
	runs := &r.m.grid.runs
	from, of, err := stateOf(u.Resume, prog.Digest, number)
	if err != nil {
		return executor.Result{}, err
	}
	run, work := runs.start(prog.Digest, number, r.m, from, of)
	res := work(Unit{Program: prog.Digest, Number: number, On: r.m})
	s := &saves{unit: u, program: prog.Digest, number: number, run: run.ID, spoils: res.Spoils, last: executor.Checkpoint{}}
	if res.Memory > prog.Memory {
		res.Takes, res.Memory, res.Outcome = res.Takes/2, prog.Memory, record.Outcome{}
		res.Failure = jobs.Failure{Kind: jobs.FailureMemory, Text: "used too much memory"}
	}
	ctx, kill := context.WithCancelCause(ctx)
	defer kill(nil)
	p := r.begin(u, res.Memory, kill)
	defer p.end()
	runs.setPace(run, p)
	u.Started()
	reached, err := s.runFor(ctx, p, from, res)
	if errors.Is(err, errTimeout) {
		res.Outcome, res.Failure, err = record.Outcome{}, jobs.Failure{Kind: jobs.FailureTimeout, Text: err.Error()}, nil
	}
	runs.end(run, reached, res.Failure.Failed(), err)
	times := jobs.Times{CPU: reached - from, Wall: reached - from}
	if err != nil {
		return executor.Result{Times: times}, err
	}
	if u.ReplacesRun() {
		res.Outcome.Stderr = append(res.Outcome.Stderr, jobs.CopyLine(jobs.ReplacedRun)...)
	}
	return executor.Result{Outcome: res.Outcome, Failure: res.Failure, Times: times, Memory: res.Memory}, nil
}

func (r *runs) start(program jobs.Digest, unit uint64, on *Machine, from time.Duration, of int) (*UnitRun, Work) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.started++
	if r.all == nil {
		r.all, r.now = map[jobs.Digest]map[uint64][]*UnitRun{}, map[*UnitRun]struct{}{}
	}
	if r.all[program] == nil {
		r.all[program] = map[uint64][]*UnitRun{}
	}
	run := &UnitRun{Unit: Unit{Program: program, Number: unit, On: on}, ID: r.started, Of: of, Started: time.Now(), From: from, Running: true}
	run.IsCopy = slices.ContainsFunc(r.all[program][unit], (*UnitRun).Computing)
	r.now[run] = struct{}{}
	on.overhead.Add(int64(startCost))
	r.all[program][unit] = append(r.all[program][unit], run)
	return run, r.work
}

func (r *runs) setPace(run *UnitRun, p *pace) {
	r.mu.Lock()
	defer r.mu.Unlock()
	run.pace = p
}

func (r *runs) end(run *UnitRun, reached time.Duration, failed bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.now, run)
	run.Running, run.Reached, run.Cut = false, reached, run.On.cutting.Load()
	run.Stopped, run.Err = time.Now(), err
	run.On.lastEnd = time.Now()
	if err == nil {
		run.Ended, run.Failed = time.Now(), failed
		delete(run.On.unsaid, run.Program)
	} else {
		run.On.unsaid[run.Program] = true
	}
}

// Ran returns the runs of a unit that came to their end, in the order in which they started.
func (j *Job) Ran(unit uint64) []UnitRun {
	return slices.DeleteFunc(j.Runs(unit), func(r UnitRun) bool { return r.Ended.IsZero() })
}

// Runs returns all runs of a unit, in the order in which they started.
func (j *Job) Runs(unit uint64) []UnitRun {
	r := &j.grid.runs
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []UnitRun
	for _, run := range r.all[j.program()][unit] {
		out = append(out, *run)
	}
	return out
}

// RanOn returns how many units of the job a machine ran to their end.
func (j *Job) RanOn(m *Machine) int {
	n := 0
	for unit := range j.Manifest.Units {
		for _, r := range j.Ran(unit) {
			if r.On == m {
				n++
			}
		}
	}
	return n
}

// Each fails the test unless each of the job's units ran to its end, least to most times in all.
func (j *Job) Each(least, most int) {
	j.grid.T.Helper()
	for unit := range j.Manifest.Units {
		if n := len(j.Ran(unit)); n < least || n > most {
			j.grid.T.Errorf("unit %d ran %d times, expected %d to %d", unit, n, least, most)
		}
	}
}
