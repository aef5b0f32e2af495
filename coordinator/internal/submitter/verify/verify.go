// Package verify decides which units of a job to run again, on which PCs, and what the results prove. It contacts no peer.
//
// Each sampled unit runs once more on another PC. A unit whose runs differ runs on further PCs until one answer leads clearly.
// One unit never convicts a PC, because a program with random output looks the same there: see inquiry.convict.
package verify

import (
	"context"
	"slices"

	"idlegrid/jobs"
)

// maxRounds is a safety bound. A round adds at most one run to each unit, and few inquiries take more than ten.
const maxRounds = 40

// Run is one run of a unit.
type Run struct {
	Unit uint64
	// PCs are the PC that reported the run, and those from whose checkpoints it resumed.
	PCs []jobs.AgentID
	// Restarted is set if the program resumed from its own restart files, which can change its output on a healthy PC.
	Restarted bool
	// Platform is set if only runs on equal platforms can be compared.
	Platform string
	// Answer is equal for runs of a unit whose results agree.
	Answer jobs.Digest
	// Problem, if set, is why the run has no answer. Without PCs, it is why no PC took the unit. A run that failed with
	// an exit code has both, and its Answer counts once another PC has failed in the same way.
	Problem string
}

// blamesOnePC reports whether a wrong answer can only be the fault of the PC that reported it.
func (r Run) blamesOnePC() bool { return len(r.PCs) == 1 && !r.Restarted }

// Batch asks for one run of each unit on any PC that is not in Avoid.
type Batch struct {
	Units []uint64 // ascending
	Avoid []jobs.AgentID
}

// Grid runs units.
type Grid interface {
	// Available returns the PCs that offer cores now.
	Available() []jobs.AgentID
	// Originals returns the runs whose results the job has accepted, one for each of the ascending units.
	Originals(ctx context.Context, units []uint64) ([]Run, error)
	// Check returns, for each batch, a run of each of its units.
	Check(ctx context.Context, batches []Batch) ([][]Run, error)
}

// inquiry is the evidence that one call of Verify has gathered.
type inquiry struct {
	sample *Sample
	units  []*unit // in the order in which they were added
	byUnit map[uint64]*unit

	platforms map[jobs.AgentID]string // of every PC that is known to be able to run the job
	available []jobs.AgentID
	stalled   map[jobs.AgentID]bool // offer cores, but left units of a check open
	faulty    map[jobs.AgentID]Fault
	followed  map[jobs.AgentID]int // how many followed disputes each PC is part of
	widened   map[jobs.AgentID]int // how often each PC's sample was enlarged
	checks    int
}

// Verify runs a sample again until the evidence is complete.
func Verify(ctx context.Context, grid Grid, sample *Sample) (*Report, error) {
	q := &inquiry{
		sample: sample, byUnit: map[uint64]*unit{}, platforms: map[jobs.AgentID]string{}, stalled: map[jobs.AgentID]bool{},
		faulty: map[jobs.AgentID]Fault{}, followed: map[jobs.AgentID]int{}, widened: map[jobs.AgentID]int{},
	}
	if err := q.addUnits(ctx, grid, sample.units()); err != nil {
		return nil, err
	}
	random := len(q.units)
	if err := q.addUnits(ctx, grid, q.unexamined(sample.included, maxIncluded)); err != nil {
		return nil, err
	}
	for _, u := range q.units[random:] {
		u.included = true
	}
	for range maxRounds {
		q.available = slices.DeleteFunc(slices.Clone(grid.Available()), func(pc jobs.AgentID) bool { return q.stalled[pc] })
		q.convict()
		requests := q.openRequests()
		if len(requests) == 0 {
			more, probes := q.widen()
			if err := q.addUnits(ctx, grid, more); err != nil {
				return nil, err
			}
			requests = append(q.openRequests(), probes...)
		}
		if len(requests) == 0 {
			break
		}
		batches := q.batches(requests)
		runs, err := grid.Check(ctx, batches)
		if err != nil {
			return nil, err
		}
		for i, b := range batches {
			q.addChecks(b, runs[i])
		}
	}
	return q.report(), nil
}

func (q *inquiry) addUnits(ctx context.Context, grid Grid, units []uint64) error {
	if len(units) == 0 {
		return nil
	}
	originals, err := grid.Originals(ctx, slices.Compact(slices.Sorted(slices.Values(units))))
	for _, r := range originals {
		u := &unit{runs: []Run{r}, problem: r.Problem}
		q.units, q.byUnit[r.Unit] = append(q.units, u), u
		q.learnPlatform(r)
	}
	return err
}

func (q *inquiry) learnPlatform(r Run) {
	for _, pc := range r.PCs {
		q.platforms[pc] = r.Platform
	}
}

func (q *inquiry) addChecks(b Batch, runs []Run) {
	avoided := func(pc jobs.AgentID) bool { return slices.Contains(b.Avoid, pc) }
	stalled := false
	var failing []jobs.AgentID
	for _, r := range runs {
		u := q.byUnit[r.Unit]
		if len(r.PCs) == 0 {
			u.problem, stalled = r.Problem, true
			continue
		}
		q.checks++
		q.learnPlatform(r)
		if r.Problem != "" && !avoided(r.PCs[0]) && slices.Contains(q.available, r.PCs[0]) {
			failing = append(failing, r.PCs[0])
		}
		switch {
		case slices.ContainsFunc(r.PCs, avoided): // Stewards accept any agent's report.
			u.discard(r, "a PC that was excluded from the check reported it")
		case slices.ContainsFunc(r.PCs, u.ranOn): // Two batches of a round had the unit, and one PC took both.
		case r.Platform != u.original().Platform: // From now on the PC's platform is known.
		case r.Problem != "":
			u.addFailure(r)
		default:
			u.runs = append(u.runs, r)
		}
	}
	if stalled {
		q.markStalled(b, failing)
	}
}

// markStalled excludes PCs from further checks, because units of a batch did not run. If runs failed, it excludes only their PCs:
// a PC that crashes at once can stop a check job before the healthy PCs get a unit.
func (q *inquiry) markStalled(b Batch, failing []jobs.AgentID) {
	for _, pc := range q.available {
		if slices.Contains(failing, pc) || len(failing) == 0 && !slices.Contains(b.Avoid, pc) {
			q.stalled[pc] = true
		}
	}
}
