package reuse

import (
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs/manifest"
)

// mayReuse reports whether a saved result may stand in a job. Machines outside a job's group may have computed the results of
// other jobs.
func (s Store) mayReuse(m *manifest.Manifest, t trailer, o Options) bool {
	return (m.Group == nil || t.Group == m.Group.Name) && s.isVerifiedFor(m, t, o)
}

// verifiedMark is the file that exists if the job which was selected at a time has passed verification.
func (s Store) verifiedMark(selected time.Time) string {
	return filepath.Join(s.jobsDir(), strconv.FormatInt(selected.UnixNano(), 10)+".verified")
}

// SetVerified records whether jobs with the verify key may reuse this job's results.
func (j *Job) SetVerified(verified bool) error {
	mark := j.store.verifiedMark(j.selected)
	if !verified {
		return durable.IgnoreMissing(os.Remove(mark))
	}
	return replaceFile(mark, func(io.Writer) error { return nil })
}

// isVerifiedFor reports whether a result may stand in a job with regard to its verify key. Otherwise submitting a job again would
// skip a verification that had failed or was interrupted.
func (s Store) isVerifiedFor(m *manifest.Manifest, t trailer, o Options) bool {
	if m.VerifyPercent == 0 || t.Agent.IsZero() { // It needs no check if it was computed on this PC.
		return true
	}
	mark := s.verifiedMark(t.Selected)
	if o.DryRun {
		_, err := os.Stat(mark)
		return err == nil
	}
	return os.Chtimes(mark, time.Time{}, time.Now()) == nil // The mark must be kept as long as the result.
}
