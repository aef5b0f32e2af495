package reuse

import (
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

// mayHaveSkipped reports whether a unit may have left out work because it found earlier outputs. Its result would then be wrong once
// those are deleted. An output that it has not written again may be a cache of all units, so the others of this run are forgotten too.
func (j *Job) mayHaveSkipped(unit uint64, r *results.Result) bool {
	returned := r.Paths()
	if !slices.ContainsFunc(j.unkeyed[unit], func(name string) bool { return !slices.Contains(returned, name) }) {
		return len(j.unkeyed) > 0 && len(returned) == 0
	}
	j.forgetOnce.Do(func() {
		if err := j.Forget(j.Missing); err != nil {
			j.notify(notice.Warningf("a later job may reuse outdated results, unless it has --fresh: %v", err))
		}
	})
	return true
}
