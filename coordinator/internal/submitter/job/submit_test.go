package job_test

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"golang.org/x/sync/errgroup"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/jobfile"
	"idlegrid/jobs/plan"
)

func TestIdenticalSubmissionsAreSeparateJobs(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		check := func(err error) {
			if g.T.Helper(); err != nil {
				g.T.Fatal(err)
			}
		}
		dir := g.T.TempDir()
		check(os.CopyFS(dir, fstest.MapFS{"job.yaml": {Data: []byte("name: same\ncommand: date\nunits: 1")}}))
		client, err := g.User.Connect()
		check(err)
		defer func() { check(client.Close()) }()
		var submitted [2]*job.Submitted
		var commands errgroup.Group
		for i := range submitted {
			file, err := jobfile.Read(nil, filepath.Join(dir, "job.yaml"))
			check(err)
			commands.Go(func() (err error) {
				submitted[i], err = job.Submit(g.T.Context(), client, file, job.SubmitOptions{Notify: func(string) {}})
				return err
			})
		}
		check(commands.Wait())
		if submitted[0].Job.ID() == submitted[1].Job.ID() {
			g.T.Error("both submissions have the same ID")
		}
		var plans [2]*plan.Plan
		for i, s := range submitted {
			plans[i], err = plan.Open(s.Build.Manifest, s.Build.ReadBlob)
			check(err)
		}
		if plans[0].Identity != plans[1].Identity {
			g.T.Error("the submissions have different seeds")
		}
	})
}
