package admission

import (
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestBusySubmittersCannotFillTheJobTable(t *testing.T) {
	const long, guaranteed, batch = 14 * 24 * time.Hour, 100, 50
	var all records.Totals
	// submit adds batches of jobs until one is refused.
	submit := func(submitter byte, keep time.Duration) (admitted int, err error) {
		m := &manifest.Manifest{Submitter: jobs.KeyID{submitter}, Expires: time.Time{}.Add(keep)}
		for ; ; admitted += batch {
			if err := checkJobShare(m, JobTable{Totals: all, Limit: records.MaxJobs}, guaranteed); err != nil {
				return admitted, err
			}
			for range batch {
				all.AddJobs(records.Job{Manifest: m})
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
		{1, records.ShortKeep, 1250, "next job expires"},
		{3, long, 650, "keep: 1d"},
	} {
		admitted, err := submit(step.submitter, step.keep)
		if admitted != step.admitted || jobs.KindOf(err) != jobs.Exhausted || !strings.Contains(jobs.HintOf(err), step.hint) {
			t.Errorf("%+v: %d admitted, then %v", step, admitted, err)
		}
	}
	for submitter := range byte(20) {
		if _, err := submit(4+submitter, long); all.Jobs > records.MaxJobs {
			t.Fatalf("%d jobs are admitted, which agents refuse; then %v", all.Jobs, err)
		}
	}
}

func TestArchivedJobsCountOnlyAgainstTheLargerLimit(t *testing.T) {
	m := &manifest.Manifest{Submitter: jobs.KeyID{1}}
	for _, c := range []struct {
		live, unfinished int
		refusal, problem string
	}{
		{140_000, 100, "", ""},
		{maxLiveJobs - 1, 100, "", "lower max_keep_days"},
		{maxLiveJobs, 100, "the pool keeps 250000 jobs", "lower max_keep_days"},
		{20_000, records.MaxJobs, "10000 unfinished jobs", "seal or cancel"},
	} {
		unfinished := slices.Repeat([]records.Job{{Manifest: &manifest.Manifest{}}}, c.unfinished)
		var refusal, problem string
		for _, table := range jobTables(records.Totals{Jobs: c.live}, unfinished) {
			if err := checkJobShare(m, table, 100); err != nil {
				refusal += err.Error()
			}
			problem += table.Problem()
		}
		for _, text := range [][2]string{{refusal, c.refusal}, {problem, c.problem}} {
			if got, want := text[0], text[1]; !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%+v: got %q", c, got)
			}
		}
	}
}
