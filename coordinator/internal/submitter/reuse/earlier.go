package reuse

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/plan"
)

// earlierOutputs has the digests of the inputs that are not part of the keys, by path; see manifest.EarlierOutput.
type earlierOutputs map[string]jobs.Digest

func earlierOutputsOf(p *plan.Plan) earlierOutputs {
	found := earlierOutputs{}
	for _, in := range p.Shared() {
		if in.CompanionOf == manifest.EarlierOutput {
			found[in.Path] = in.Blob.Digest
		}
	}
	return found
}

// agreeWith reports whether a saved result leaves these files as they are. Otherwise it is older than they are, and its unit may
// read them.
func (e earlierOutputs) agreeWith(r *results.Result) (bool, error) {
	for _, f := range r.Data().Files {
		if current, isSent := e[f.Path]; isSent {
			sum := sha256.New()
			if _, err := f.Content.WriteTo(sum); err != nil || jobs.Digest(sum.Sum(nil)) != current {
				return false, err
			}
		}
	}
	return true, nil
}

// digestOfNames returns the value for trailer.OwnOutputs.
func digestOfNames(names []string) jobs.Digest {
	if len(names) == 0 {
		return jobs.Digest{}
	}
	return jobs.DigestOf(fmt.Appendf(nil, "%q", slices.Sorted(slices.Values(names))))
}

// hold saves the result of a run with earlier outputs under its heldKey. It saves nothing if the unit may have skipped work because it
// found those files, since its result would be wrong once they are deleted.
func (j *Job) hold(unit uint64, key jobs.Digest, r *results.Result, t trailer) error {
	returned := r.Paths()
	for _, name := range j.unkeyed[unit] {
		if !slices.Contains(returned, name) {
			j.skipOnce.Do(func() {
				j.notify(notice.Infof("this run's new results cannot be reused, because it did not return all of its earlier outputs, such as %.200q", name).
					WithHint("delete the outputs that the job no longer writes; if it reads one of them, name that file as an input"))
			})
			return nil
		}
	}
	if len(returned) == 0 {
		return nil
	}
	j.hasHeld.Store(true)
	j.explainFailure()
	return cmp.Or(j.store.save(j.heldKey(key), r, t), j.releaseHeld(unit))
}

// RecordFailure records that a unit has failed permanently. If it has earlier outputs, it holds back the results of the others.
func (j *Job) RecordFailure(unit uint64) {
	if own := j.unkeyed[unit]; len(own) > 0 {
		j.failedOutput.Store(new(slices.Min(own)))
		j.explainFailure()
	}
}

// explainFailure reports once that a failed unit holds back results, as soon as both exist.
func (j *Job) explainFailure() {
	if name := j.failedOutput.Load(); name != nil && j.hasHeld.Load() {
		j.failureOnce.Do(func() {
			j.notify(notice.Infof("this run's new results are held back from reuse, because a failed unit has the earlier output %.200q", *name))
		})
	}
}

// heldKey is where a result of a run with earlier outputs waits until all of those have been written again. One that is not may be a
// cache that every unit has read.
func (j *Job) heldKey(key jobs.Digest) jobs.Digest {
	return jobs.DigestOf(fmt.Appendf(key[:], " held %d", j.selected.UnixNano()))
}

// releaseHeld makes the held results reusable once each unit that has earlier outputs has a saved result. Another process may have
// saved some of them. latest is the unit that has just been saved.
func (j *Job) releaseHeld(latest uint64) error {
	j.releaseMu.Lock()
	defer j.releaseMu.Unlock()
	ready := j.Missing
	if j.confirmed == len(j.Missing) {
		ready = []uint64{latest}
	}
	isSaved := func(key jobs.Digest) bool {
		t, ok := j.store.trailerOf(key)
		return ok && t.Selected.Equal(j.selected) && !t.Digest.IsZero()
	}
	for ; j.confirmed < len(j.Missing); j.confirmed++ {
		if n := j.Missing[j.confirmed]; len(j.unkeyed[n]) > 0 {
			if unit, err := j.Plan.Unit(n); err != nil || !isSaved(j.heldKey(unit.Key)) && !isSaved(unit.Key) {
				return err
			}
		}
	}
	for _, n := range ready {
		unit, err := j.Plan.Unit(n)
		if err == nil {
			err = j.store.move(j.heldKey(unit.Key), unit.Key, j.selected)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
