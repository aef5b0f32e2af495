package ledger_test

import (
	"slices"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

func TestStoppedUnit(t *testing.T) {
	job := terms(2)
	stop := func(agent string, ran time.Duration) said {
		r := reportOf(agent, job.First, 1, "output of "+agent)
		u := &r.Bundles[0].Units[0]
		if u.Failure, u.Times.Wall = ledger.StoppedFailure(), ran; ran == 0 {
			u.Outcome = jobs.Digest{}
		}
		ledger.MakeStopsFinal(r, &manifest.Manifest{Bundle: job.Bundle, Retries: job.Retries})
		return reported(r)
	}
	failed := reported(reportOf("a", job.First, 0, "an error"))
	failed.report.Bundles[0].Units[0].Failure.Kind = jobs.FailureExit
	for name, c := range map[string]struct {
		records []said // the first one counts
		status  ledger.Status
		tries   int
	}{
		"waiting":              {[]said{stop("a", 0)}, ledger.Failed, 1},
		"waiting for a retry":  {[]said{failed, stop("b", 0)}, ledger.Failed, 1},
		"running":              {[]said{stop("a", time.Hour), stop("b", 0), stop("c", 0)}, ledger.Failed, 1},
		"copied":               {[]said{stop("b", time.Hour), stop("a", time.Minute), stop("c", time.Minute)}, ledger.Failed, 3},
		"successful elsewhere": {[]said{reported(reportOf("b", job.First, 0, "x")), stop("a", time.Hour), stop("c", 0)}, ledger.Accepted, 2},
	} {
		want := c.records[0].report.Bundles[0].Units[0].Outcome
		for range 2 {
			slices.Reverse(c.records)
			l := told(t, job, c.records)
			u, counts := l.Unit(job.First, job.Created), l.Counts(job.Created)
			if u.Status != c.status || u.Outcome != want || u.From.Pack.IsZero() != want.IsZero() || counts.Stopped != counts.Failed {
				t.Errorf("%s: got %+v and %+v", name, u, counts)
			}
			if tries := l.Tries(job.First); len(tries) != c.tries {
				t.Errorf("%s: got the tries %+v", name, tries)
			}
			for _, h := range l.Histories() {
				if h.RecentFailures+h.EarlierFailures > 0 {
					t.Errorf("%s: the stop counts against an agent: %+v", name, h)
				}
			}
		}
	}
}

func TestMakeStopsFinalKeepsAReportValid(t *testing.T) {
	for want, m := range map[int]*manifest.Manifest{
		20:                      {Bundle: 4, Retries: 2, TimeoutIsDefault: true},
		60:                      {Bundle: 4, Retries: 2},
		record.MaxReportBundles: {Bundle: 4, Retries: manifest.MaxRetries},
	} {
		r := &record.Report{Job: jobs.JobID{1}, Author: jobs.AgentID{1}, Runtime: "test", Platform: "test"}
		for unit := range uint64(20) {
			r.Bundles = append(r.Bundles, ledger.StopWithoutRun(m, unit, 1))
		}
		if ledger.MakeStopsFinal(r, m); r.Check() != nil || len(r.Bundles) != want {
			t.Errorf("got %d entries and %v, expected %d", len(r.Bundles), r.Check(), want)
		}
	}
}
