package gridtest_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/admission"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/gridclient"
	userjob "idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	"idlegrid/jobs/upload"
)

// limitKeepToAWeek follows the runbook of IdlegridJobTableFilling.
func limitKeepToAWeek(g *gridtest.Grid) { restartWithConfig(g, "max_keep_days: 7") }

func restartWithConfig(g *gridtest.Grid, config string) {
	if err := os.WriteFile(filepath.Join(g.Coordinator.State, admission.ConfigFile), []byte(config), 0o600); err != nil {
		g.T.Fatal(err)
	}
	g.RestartWithMetrics()
}

// submitWithKeys submits a small job.yaml with more keys, as gridctl and the client libraries do.
func submitWithKeys(g *gridtest.Grid, keys string) (p *plan.Plan, warnings string, refusal error) {
	withClient(g, g.User, func(ctx context.Context, c *gridclient.Client) error {
		path := filepath.Join(g.T.TempDir(), "job.yaml")
		if err := os.WriteFile(path, []byte("name: small\ncommand: date\nunits: 1\n"+keys), 0o600); err != nil {
			return err
		}
		file, err := draft.Prepare(ctx, draft.Source{Path: path}, draft.Options{Notify: notice.AsText(nil), SkipUnsent: true})
		if err != nil {
			return err
		}
		var s *userjob.Submitted
		s, refusal = userjob.Submit(ctx, c, file, userjob.SubmitOptions{
			Notify: notice.AsText(func(text string) { warnings += text }),
			Select: func(*upload.Build) (all *userjob.Selection, _ error) { return all, nil },
		})
		if refusal == nil {
			p, err = plan.Open(s.Job.Manifest(), s.Build.ReadBlob)
		}
		return err
	})
	return p, warnings, refusal
}

func TestDefaultJobsAreAdmittedUnderALowerMaximum(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		before, warnings, err := submitWithKeys(g, "")
		if err != nil || warnings != "" {
			g.T.Fatalf("with the default maximum: %v, %q", err, warnings)
		}
		if keep := before.Manifest.Expires.Sub(before.Manifest.Created); keep != 21*day {
			g.T.Errorf("the default lifetime is %s", keep)
		}
		limitKeepToAWeek(g)
		for _, keys := range []string{"", "reuse: true", "memory: 1GiB\ntimeout: 1h"} {
			p, warnings, err := submitWithKeys(g, keys)
			if err != nil {
				g.T.Fatalf("%q: %v", keys, err)
			}
			if keep := p.Manifest.Expires.Sub(p.Manifest.Created); keep != 7*24*time.Hour || !strings.Contains(warnings, "only 7d") {
				g.T.Errorf("%q: kept for %s, with the warnings %q", keys, keep, warnings)
			}
			if keys == "" && p.Identity != before.Identity {
				g.T.Error("the lifetime has changed the seeds")
			}
		}
		if _, _, err := submitWithKeys(g, "keep: 14d"); jobs.KindOf(err) != jobs.Denied {
			g.T.Errorf("a stated lifetime above the maximum: %v", err)
		}
		if m := g.Scrape(); m["idlegrid_job_table_used"] != 4 || m["idlegrid_job_table_limit"] != records.MaxJobs {
			g.T.Errorf("the metrics show %v of %v jobs", m["idlegrid_job_table_used"], m["idlegrid_job_table_limit"])
		}
	})
}

func TestOnlyJobsWithOpenUnitsCountAgainstTheLimit(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		const config, counted = "max_jobs_per_submitter: 2", 15 * time.Second
		restartWithConfig(g, config)
		g.AwaitPool(1)
		g.Work(func(gridtest.Unit) gridtest.Result {
			return gridtest.Result{Failure: jobs.Failure{Kind: jobs.FailureTrap, Text: "bad"}}
		})
		for range 3 {
			g.Submit(1).Await(time.Hour)
			time.Sleep(counted)
		}
		expectRefusal := func(when string) {
			if _, _, err := submitWithKeys(g, ""); jobs.KindOf(err) != jobs.Exhausted || !strings.Contains(err.Error(), "2 jobs with open units") {
				g.T.Errorf("a third open job %s: %v", when, err)
			}
		}

		g.Agents[0].Stop()
		restartWithConfig(g, config)
		for range 2 {
			if _, _, err := submitWithKeys(g, ""); err != nil {
				g.T.Fatalf("after a restart while the PCs are off: %v", err)
			}
		}
		expectRefusal("while the PCs are off")

		g.Agents[0].Start()
		restartWithConfig(g, config)
		g.AwaitPool(1)
		time.Sleep(time.Minute)
		expectRefusal("after a restart")
	})
}

// All certificates expire during the holiday, and a PC that joins afterwards must still accept the job's records.
func TestResultsOutliveTheCertificates(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j := g.Submit(2, func(m *manifest.Manifest) { m.Expires = m.Created.Add(21 * day) })
		j.CompleteWithin(time.Minute)
		old := g.Agents[0]
		old.Stop()
		g.Coordinator.Stop()
		time.Sleep(20 * day)
		g.Coordinator.Start()
		old.Start()
		g.Add(peer.AlwaysOn).Start()
		g.AwaitPool(2)
		g.Work(gridtest.Takes(time.Hour)) // Recomputing cannot hide a loss.
		time.Sleep(10 * time.Minute)
		old.Stop()
		j.Expect(j.Outcomes())
	})
}

// fillJobTable gives the coordinator jobs of another submitter that expire after keep.
func fillJobTable(g *gridtest.Grid, count int, keep time.Duration) {
	user, coordinator := g.NewUser(peer.Submitter, "busy"), g.Coordinator.Node()
	m, _ := user.NewManifest(1, func(m *manifest.Manifest) { m.Expires = m.Created.Add(keep) })
	offers := make([]records.WithChains, count)
	for i := range offers {
		m.Nonce++
		payload, err := m.Encode()
		if err != nil {
			g.T.Fatal(err)
		}
		env := record.Sign(record.TypeManifest, payload, user.Identity.Key)
		env.Countersign(coordinator.Identity().Key)
		offers[i] = records.WithChains{Record: records.Record{Envelope: env}, Chains: [][][]byte{user.Identity.Chain, coordinator.Identity().Chain}}
	}
	if _, refused, err := coordinator.Store.Add(g.T.Context(), offers, false); err != nil || len(refused) > 0 {
		g.T.Fatal(err, refused)
	}
}

func TestJobTableRunbook(t *testing.T) {
	testenv.Nightly(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		warns := func() bool {
			return strings.Contains(strings.Join(statusOf(t, g.Coordinator).GetCoordinator().GetProblems(), ""), "refuses new ones at that limit")
		}
		fillJobTable(g, records.MaxJobs*6/10+1, 2*time.Minute)
		if !warns() {
			g.T.Error("status has no warning")
		}
		limitKeepToAWeek(g)
		if _, _, err := submitWithKeys(g, ""); err != nil || !warns() {
			g.T.Fatalf("a default job while the table is filling: %v; status warns: %t", err, warns())
		}
		time.Sleep(3 * time.Minute)
		if warns() {
			g.T.Error("status still warns after the jobs have expired")
		}
	})
}
