package job_test

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/plan"
)

func check(g *gridtest.Grid, err error) {
	g.T.Helper()
	if err != nil {
		g.T.Fatal(err)
	}
}

func connect(g *gridtest.Grid) *gridclient.Client {
	client, err := g.User.Connect()
	check(g, err)
	g.T.Cleanup(func() { check(g, client.Close()) })
	return client
}

// submitSame submits the same job each time.
func submitSame(g *gridtest.Grid, client *gridclient.Client) (*job.Submitted, error) {
	path := filepath.Join(g.T.TempDir(), "job.yaml")
	if err := os.WriteFile(path, []byte("name: same\ncommand: date\nunits: 1"), 0o600); err != nil {
		return nil, err
	}
	file, err := draft.Prepare(g.T.Context(), draft.Source{Path: path}, draft.Options{Notify: notice.AsText(nil), SkipUnsent: true})
	if err != nil {
		return nil, err
	}
	return job.Submit(g.T.Context(), client, file, job.SubmitOptions{Notify: notice.AsText(func(string) {})})
}

func TestIdenticalSubmissionsAreSeparateJobs(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		var submitted [2]*job.Submitted
		var commands errgroup.Group
		for i, client := range []*gridclient.Client{connect(g), connect(g)} {
			commands.Go(func() (err error) {
				submitted[i], err = submitSame(g, client)
				return err
			})
		}
		check(g, commands.Wait())
		if submitted[0].Job.ID() == submitted[1].Job.ID() {
			g.T.Error("both submissions have the same ID")
		}
		var plans []*plan.Plan
		for _, s := range submitted {
			p, err := plan.Open(s.Build.Manifest, s.Build.ReadBlob)
			check(g, err)
			plans = append(plans, p)
		}
		if plans[0].Identity != plans[1].Identity {
			g.T.Error("the submissions have different seeds")
		}
	})
}

// A job's time can be only 30 s ahead, so the later jobs of a fast series share their seconds.
func TestNameMeansTheLastJobOfAFastSeries(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		submitter, reader, start := connect(g), connect(g), time.Now()
		for i := range 50 {
			time.Sleep(time.Millisecond)
			last, err := submitSame(g, submitter)
			check(g, err)
			if found, err := reader.Jobs.FindJob(g.T.Context(), "same"); err != nil || found.ID != last.Job.ID() {
				g.T.Fatalf("after submission %d: found %s, expected %s: %v", i, found.ID.Short(), last.Job.ID().Short(), err)
			}
		}
		if took := time.Since(start); took > 15*time.Second {
			g.T.Errorf("the series took %s of simulated time, which is too slow for this test", took)
		}
	})
}

func TestSubmitSavesTheReviewBeforeTheUpload(t *testing.T) {
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		t.Setenv(name, t.TempDir())
	}
	synctest.Test(t, func(t *testing.T) { // gridtest.Run is parallel, which t.Setenv forbids.
		g := gridtest.NewSeeded(t, 1)
		source := draft.Source{Path: filepath.Join(g.T.TempDir(), "job.yaml")}
		check(g, os.WriteFile(source.Path, []byte("name: small\ncommand: date\nunits: 1"), 0o600))
		file, err := draft.Prepare(g.T.Context(), source, draft.Options{Notify: notice.AsText(nil)})
		check(g, err)
		var saved unsent.Review
		_, err = job.Submit(g.T.Context(), connect(g), file, job.SubmitOptions{
			Notify: notice.AsText(nil),
			Upload: func(id jobs.JobID, _ *manifest.Manifest, upload func() error) error {
				provenance.UserStore().LoadReview(jobs.Digest(id), &saved)
				return upload()
			},
		})
		if check(g, err); saved.Dir != filepath.Dir(source.Path) {
			g.T.Errorf("the saved review is %+v", saved)
		}
	})
}
