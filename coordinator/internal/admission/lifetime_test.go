package admission

import (
	"strings"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestLifetimesAfterTheMaximumIsLowered(t *testing.T) {
	p := newPlace(t)
	keptFor := func(keep time.Duration) *theJob {
		return p.job("job", func(m *manifest.Manifest) { m.Expires = m.Created.Add(keep) })
	}
	p.options.Config.MaxKeepDays, p.options.Config.MaxJobsPerSubmitter = 30, 10
	p.restart()
	original := keptFor(20 * day)
	p.admit(original)
	p.options.Config.MaxKeepDays = 7
	p.restart()
	retry := func(change func(*theJob)) *theJob {
		j := *original
		j.manifest = *j.manifest.RerunOf(original.id(t), []uint64{1})
		change(&j)
		return &j
	}
	const shorten = "choose 7d or less"
	for name, test := range map[string]struct {
		job  *theJob
		hint string // empty if the job is accepted
	}{
		"the maximum":   {keptFor(7 * day), ""},
		"a second more": {keptFor(7*day + time.Second), shorten},
		"a retry":       {retry(func(*theJob) {}), ""},
		"a verification": {retry(func(j *theJob) {
			j.manifest = *original.manifest.CheckOf(original.id(t), []uint64{1}, []jobs.AgentID{{1}})
		}), ""},
		"a retry that lives longer": {retry(func(j *theJob) { j.manifest.Expires = j.manifest.Expires.Add(time.Second) }), shorten},
		"a retry of an unknown job": {retry(func(j *theJob) { j.manifest.Rerun.Of = jobs.JobID{1} }), shorten},
		"another submitter's retry": {retry(func(j *theJob) { j.submitter, j.manifest.Submitter = p.bob, p.bob.ID() }), shorten},
	} {
		if _, err := p.submit(test.job); (err == nil) != (test.hint == "") || !strings.Contains(jobs.HintOf(err), test.hint) {
			t.Errorf("%s: %v, with the hint %q", name, err, jobs.HintOf(err))
		}
	}
}
