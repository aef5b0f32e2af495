package coordinator

import (
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/coordinator/internal/web"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestWebUICountsRetries(t *testing.T) {
	original := web.Job{State: web.Incomplete, Units: 4, Accepted: 3, Failed: 1, CPU: 3 * time.Second}
	failed := web.Job{State: web.Incomplete, Units: 1, Failed: 1}
	for name, c := range map[string]struct {
		retries []web.Job
		want    web.Job
	}{
		"fixed by the second": {
			[]web.Job{failed, {State: web.Done, Units: 1, Accepted: 1, CPU: time.Second}},
			web.Job{State: web.Done, Units: 4, Accepted: 4, CPU: 4 * time.Second, Retries: 2},
		},
		"running": {
			[]web.Job{{State: web.Running, Units: 1, Open: 1, Agents: 1, Rate: 2, TimeLeft: time.Hour}},
			web.Job{State: web.Running, Units: 4, Accepted: 3, Open: 1, Agents: 1, Rate: 2, TimeLeft: time.Hour, CPU: 3 * time.Second, Retries: 1},
		},
		"cancelled": {
			[]web.Job{{State: web.Cancelled, Units: 1, Open: 1, Rate: 2}},
			web.Job{State: web.Incomplete, Units: 4, Accepted: 3, Failed: 1, CPU: 3 * time.Second, Retries: 1},
		},
	} {
		if got := withRetries(original, c.retries); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestFamiliesIgnoreRerunsOfOtherSubmitters(t *testing.T) {
	original := records.Job{ID: jobs.JobID{1}, Manifest: &manifest.Manifest{Units: 4}}
	retry := records.Job{ID: jobs.JobID{2}, Manifest: original.Manifest.RerunOf(original.ID, []uint64{3})}
	foreign := records.Job{ID: jobs.JobID{3}, Manifest: original.Manifest.RerunOf(original.ID, []uint64{3})}
	foreign.Manifest.Submitter = jobs.KeyID{9}
	f := familiesOf([]records.Job{retry, original, foreign})
	if got := f.retries[original.ID]; len(got) != 1 || got[0].ID != retry.ID || len(f.originals) != 1 || f.originals[retry.ID].ID != original.ID {
		t.Errorf("got %+v", f)
	}
}

func TestWebUIShowsTheCommandOfOneLiners(t *testing.T) {
	for settings, want := range map[string]string{
		"name: parallel, command: [gzip, -9]":                        "gzip -9",
		"name: parallel-retry, command: [bash, -c, 'echo $${A}|wc']": "echo ${A}|wc",
		"name: parallel, command: [" + strings.Repeat("x", 61) + "]": strings.Repeat("x", 60) + "…",
		"name: other, command: [gzip]":                               "",
	} {
		spec, err := jobfiletest.Read("{platforms: [linux-64], units: {count: 1}, "+settings+"}", t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		build, err := spec.Build(jobs.KeyID{1}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		if got := commandOf(build.Manifest); got != want {
			t.Errorf("%s: got %q, want %q", settings, got, want)
		}
	}
}
