package reuse

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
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
// those are deleted.
func (j *Job) mayHaveSkipped(unit uint64, r *results.Result) bool {
	returned := r.Paths()
	isLacking := func(name string) bool { return !slices.Contains(returned, name) }
	return len(j.unkeyed) > 0 && len(returned) == 0 || slices.ContainsFunc(j.unkeyed[unit], isLacking)
}
