package reuse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/upload"
)

// Gone is the reason in the row of a reused unit whose result has been deleted since the job was submitted.
const Gone = "its reused result is no longer on this PC"

// Distrusted is the reason in the row of a reused unit whose PC has been revoked or found faulty since the job was submitted.
const Distrusted = "its reused result came from a PC that is no longer trusted"

// timeResolution allows for file systems that round modification times down.
const timeResolution = 2 * time.Second

// Job is a job with all units of its job.yaml, divided into those that run and those whose results are reused.
type Job struct {
	Plan *plan.Plan
	// Missing lists the units that run, in ascending order. Unit i of the submitted job is Missing[i].
	Missing []uint64
	// Changes lists the files and settings that make units run again, compared with the job's last run. It may be empty.
	Changes string

	store      Store
	distrusted pcSet
	notify     func(notice.Notice)
	reused     []jobs.Digest       // by unit, the digest of its saved outcome; zero if it runs
	unkeyed    map[uint64][]string // see Project.UnkeyedOutputs
	selected   time.Time
	warnOnce   sync.Once
	releaseMu  sync.Mutex
	confirmed  int // how many of Missing no longer hold back results; see releaseHeld

	// These fields decide when to explain why results are not reusable.
	skipOnce, failureOnce sync.Once
	failedOutput          atomic.Pointer[string] // an earlier output of a failed unit
	hasHeld               atomic.Bool
}

// Options control Store.Select.
type Options struct {
	// Fresh runs every unit. Their saved results are deleted.
	Fresh bool
	// DryRun leaves the store as it is.
	DryRun bool
	// Notify receives warnings. It may be called from any goroutine.
	Notify func(notice.Notice)
	// Project is optional. Without it, there is no comparison with the job's last run.
	Project *Project
}

// Select looks up the result of each unit of a job that reuses results, and deletes old results of other jobs.
func (s Store) Select(ctx context.Context, p *plan.Plan, o Options) (*Job, error) {
	distrusted, err := s.loadDistrusted()
	if err != nil {
		return nil, err
	}
	now := time.Now()
	compared, err := s.compareWithLastRun(p, o.Project, now)
	if err != nil {
		return nil, err
	}
	reused, earlier, unkeyed := make([]jobs.Digest, p.Manifest.Units), earlierOutputsOf(p), cmp.Or(o.Project, &Project{}).UnkeyedOutputs
	first := make(map[jobs.Digest]int, len(reused))
	var warnOfTwins sync.Once
	for n := range reused {
		unit, err := p.Unit(uint64(n))
		if err != nil {
			return nil, err
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if twin, ok := first[unit.Key]; ok {
			warnOfTwins.Do(func() {
				o.Notify(notice.SameResults.Newf("units %d and %d are the same, so with reuse they get the same random seed; add a parameter that tells them apart", twin, n))
			})
		}
		first[unit.Key] = n
		keys, err := keysToTry(unit.Key, uint64(n), compared.equivalent)
		if err != nil {
			return nil, err
		}
		if reused[n], err = s.claim(p.Manifest, keys, earlier, unkeyed[uint64(n)], distrusted, now, o); err != nil {
			return nil, err
		}
	}
	if !o.DryRun {
		s.finishSelection(p.Manifest, compared, now, o.Notify)
	}
	j := s.newJob(p, reused, distrusted, now, o.Notify)
	j.unkeyed = unkeyed
	if len(j.Missing) > 0 {
		j.Changes = compared.changes(j.Reused() > 0)
	}
	return j, nil
}

// finishSelection records a run, and deletes old results. A failure costs only time or space, so it is a warning.
func (s Store) finishSelection(m *manifest.Manifest, c comparison, now time.Time, notify func(notice.Notice)) {
	if c.project != nil {
		if err := s.saveRun(c.project.Dir, m, c.now); err != nil {
			notify(notice.Warningf("cannot record this run for the next one: %v", err))
		}
	}
	if err := s.prune(MaxBytes, now.Add(-timeResolution)); err != nil {
		notify(notice.Warningf("cannot delete old saved results: %v", err))
	}
}

// claim returns the digest of the saved result that a unit of job m can reuse, or zero, and marks the result as used. keys is
// the result of keysToTry, and own names the unit's part of earlier.
func (s Store) claim(m *manifest.Manifest, keys []jobs.Digest, earlier earlierOutputs, own []string, distrusted pcSet, now time.Time, o Options) (_ jobs.Digest, err error) {
	if o.Fresh && o.DryRun {
		return jobs.Digest{}, nil
	} else if o.Fresh {
		for _, key := range keys {
			err = errors.Join(err, s.invalidate(key, now))
		}
		return jobs.Digest{}, err
	}
	key := s.firstKnown(keys)
	var suitable bool
	accept := func(t trailer) bool {
		return !distrusted.computed(t) && (t.OwnOutputs.IsZero() || t.OwnOutputs == digestOfNames(own)) && s.mayReuse(m, t, o)
	}
	digest, err := s.load(key, accept, func(r *results.Result) (err error) {
		if !m.IsNative() || slices.Contains(m.Platforms, jobs.PlatformOf(r.Platform)) {
			suitable, err = earlier.agreeWith(r)
		}
		return err
	})
	if err != nil || !suitable {
		return jobs.Digest{}, err
	}
	if o.DryRun {
		return digest, nil
	}
	if key != keys[0] {
		err = s.adopt(key, keys[0])
	}
	return digest, cmp.Or(err, os.Chtimes(s.resultPath(keys[0]), now, now))
}

// Fingerprint returns a digest of the keys of all units of a job that reuses results, in their order.
func Fingerprint(p *plan.Plan) (id jobs.Digest, err error) {
	for n := range p.Manifest.Units {
		unit, err := p.Unit(n)
		if err != nil {
			return id, err
		}
		id = jobs.DigestOf(append(id[:], unit.Key[:]...))
	}
	return id, nil
}

func (s Store) newJob(p *plan.Plan, reused []jobs.Digest, distrusted pcSet, selected time.Time, notify func(notice.Notice)) *Job {
	j := &Job{Plan: p, store: s, distrusted: distrusted, notify: notify, reused: reused, selected: selected}
	for n, digest := range reused {
		if digest.IsZero() {
			j.Missing = append(j.Missing, uint64(n))
		}
	}
	return j
}

// Units returns the number of all units.
func (j *Job) Units() uint64 { return uint64(len(j.reused)) }

// Reused returns the number of units that do not run.
func (j *Job) Reused() uint64 { return j.Units() - uint64(len(j.Missing)) }

// IsReused reports whether a unit does not run.
func (j *Job) IsReused(unit uint64) bool { return !j.reused[unit].IsZero() }

// Subset returns the job that runs the missing units of whole, the build of j.Plan, with only the files that they need.
func (j *Job) Subset(whole *upload.Build) (*upload.Build, error) {
	if j.Reused() == 0 {
		return whole, nil
	}
	needed := map[string]bool{}
	for _, n := range j.Missing {
		unit, err := j.Plan.Unit(n)
		if err != nil {
			return nil, err
		}
		for _, in := range append(unit.Inputs, unit.Stdin) {
			needed[in.Path] = true
		}
	}
	return whole.Subset(j.Missing, needed)
}

// Save keeps the result of a unit that ran, if it succeeded and skipped no work. A failure to save costs only a later rerun, so it is a warning.
// resumedFrom lists the other PCs from whose checkpoints it resumed.
func (j *Job) Save(n uint64, r *results.Result, resumedFrom ...jobs.AgentID) {
	if r.Status != ledger.Accepted && r.Status != ledger.Sealed || r.Failure.Failed() {
		return
	}
	t := trailer{Selected: j.selected, Group: j.Plan.Manifest.Group.NameOrEmpty(), ResumedFrom: resumedFrom, OwnOutputs: digestOfNames(j.unkeyed[n])}
	unit, err := j.Plan.Unit(n)
	if err == nil && len(j.unkeyed) == 0 {
		err = j.store.save(unit.Key, r, t)
	} else if err == nil {
		err = j.hold(n, unit.Key, r, t)
	}
	if err != nil {
		j.warnOnce.Do(func() { j.notify(notice.Warningf("cannot save results for reuse: %v", err)) })
	}
}

// Forget deletes the saved results of units, so that the next submission runs them again. Save ignores them from now on.
func (j *Job) Forget(units []uint64) error {
	for _, n := range units {
		unit, err := j.Plan.Unit(n)
		if err == nil {
			err = j.store.forget(unit.Key, j.selected)
		}
		if err != nil {
			return fmt.Errorf("delete the saved result of unit %d: %w", n, err)
		}
	}
	return nil
}

// Destination receives reused results.
type Destination struct {
	// Put stores a result, whose data can be read only during the call.
	Put func(unit uint64, r *results.Result) error
	// Has, if set, returns the digest of an outcome that the destination already has.
	Has func(unit uint64) (jobs.Digest, bool)
	// Fallback, if set, is a results folder of the job that supplies outcomes which were deleted from the store.
	Fallback *results.Folder
}

// Restore delivers the result of a reused unit and returns its row. If the result is gone or distrusted, the row is open and says so.
// Without a Put, it delivers nothing, and accepts only a result that the destination has.
func (j *Job) Restore(n uint64, to Destination) (results.Row, error) {
	accepted := results.Row{Unit: n, Status: ledger.Accepted, Digest: j.reused[n]}
	gone := results.Row{Unit: n, Status: ledger.Open, Reason: Gone, Absence: results.Stale}
	switch replaced, distrusted, err := j.checkOrigin(n); {
	case err != nil:
		return gone, err
	case distrusted:
		return results.Row{Unit: n, Status: ledger.Open, Reason: Distrusted, Absence: results.Stale}, nil
	case replaced: // Copies of the earlier result may come from a distrusted PC.
		to.Has, to.Fallback = nil, nil
	}
	if to.Has != nil {
		if digest, ok := to.Has(n); ok && digest == j.reused[n] {
			return accepted, nil
		}
	}
	if to.Put == nil {
		return results.Row{Unit: n, Status: ledger.Open}, nil
	}
	unit, err := j.Plan.Unit(n)
	if err != nil {
		return gone, err
	}
	accept := func(t trailer) bool { // Another job may have replaced the result.
		return t.Digest == j.reused[n] || j.store.mayReuse(j.Plan.Manifest, t, Options{DryRun: true})
	}
	switch digest, err := j.store.load(unit.Key, accept, func(r *results.Result) error { return to.Put(n, r) }); {
	case err != nil:
		return results.Row{Unit: n, Status: ledger.Open, Reason: err.Error()}, err
	case !digest.IsZero():
		accepted.Digest = digest // A fresh run may have replaced the result.
		return accepted, nil
	case to.Fallback == nil:
		return gone, nil
	}
	if outcome, digest, ok := to.Fallback.ReadUnit(n); ok && digest == j.reused[n] {
		return accepted, to.Put(n, &results.Result{Status: ledger.Accepted, Stream: outcome, Reused: true})
	}
	_, err = to.Fallback.SavedResult(n) // An unreadable result is not gone.
	return gone, err
}
