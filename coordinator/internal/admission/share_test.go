package admission

import (
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestBusySubmittersCannotFillTheJobTable(t *testing.T) {
	const long, guaranteed, batch = 14 * 24 * time.Hour, 100, 50
	var all []records.Job
	// submit adds batches of jobs until one is refused.
	submit := func(submitter byte, keep time.Duration) (admitted int, err error) {
		m := &manifest.Manifest{Submitter: jobs.KeyID{submitter}, Expires: time.Time{}.Add(keep)}
		for ; ; admitted += batch {
			if err := checkJobShare(m, JobTable{Jobs: all, Limit: records.MaxJobs}, guaranteed); err != nil {
				return admitted, err
			}
			for range batch {
				all = append(all, records.Job{Manifest: m})
			}
		}
	}
	for _, step := range []struct {
		submitter byte
		keep      time.Duration
		admitted  int
		hint      string
	}{
		{1, long, 5000, "keep: 1d"},
		{2, long, 2500, "keep: 1d"},
		{1, shortKeep, 1250, "next job expires"},
		{3, long, 650, "keep: 1d"},
	} {
		admitted, err := submit(step.submitter, step.keep)
		if admitted != step.admitted || jobs.KindOf(err) != jobs.Exhausted || !strings.Contains(jobs.HintOf(err), step.hint) {
			t.Errorf("%+v: %d admitted, then %v", step, admitted, err)
		}
	}
	for submitter := range byte(20) {
		if _, err := submit(4+submitter, long); len(all) > records.MaxJobs {
			t.Fatalf("%d jobs are admitted, which agents refuse; then %v", len(all), err)
		}
	}
}
