package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/submitting"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// addEarlierJobs runs one job, and then submits and seals copies of it without starting a process for each.
func (g *grid) addEarlierJobs(count int) {
	g.t.Helper()
	first := g.submit(g.nativeJob("earlier", "true", 1))
	c, err := gridclient.Open(g.ctx, gridclient.Options{Login: g.path(g.submitter)})
	if err != nil {
		g.t.Fatal(err)
	}
	defer c.Close()
	original, err := c.Jobs.FindJob(g.ctx, first.String())
	if err != nil {
		g.t.Fatal(err)
	}
	copies, ctx := errgroup.WithContext(g.ctx)
	copies.SetLimit(8)
	for i := range count - 1 {
		copies.Go(func() error {
			m := *original.Manifest
			m.Name, m.Created = fmt.Sprint("earlier-", i), time.Now().Truncate(time.Second)
			payload, err := m.Encode()
			if err != nil {
				return err
			}
			if _, err := c.Submitter.Submit(ctx, payload, nil, submitting.Options{}); err != nil {
				return err
			}
			job, err := c.Jobs.Store.Job(jobs.JobID(jobs.DigestOf(payload)))
			if err == nil {
				_, err = c.Publisher.Seal(ctx, job)
			}
			return err
		})
	}
	if err := copies.Wait(); err != nil {
		g.t.Fatal(err)
	}
}

// makefileHead lacks only the recipe.
const makefileHead = "all: $(patsubst in/%,out/%,$(wildcard in/*))\nout/%: in/%\n\t@"

// TestMakeOverParallel runs many gridctl parallel at once with one login, on a grid with a history and one released agent.
func TestMakeOverParallel(t *testing.T) {
	for name, c := range map[string]struct {
		suite                 func(testing.TB)
		commands, earlierJobs int
		releasedCoordinator   bool
	}{
		"small":                {suite: testenv.Slow, commands: 4, earlierJobs: 3},
		"full":                 {suite: testenv.Nightly, commands: 48, earlierJobs: 1000},
		"released coordinator": {suite: testenv.Nightly, commands: 60, earlierJobs: 3, releasedCoordinator: true},
	} {
		t.Run(name, func(t *testing.T) {
			c.suite(t)
			t.Parallel()
			needPrograms(t, "make")
			g := releasedGrid(t, 0)
			g.addAgent(always, "--cores", "1", "--native")
			if g.programs = ""; !c.releasedCoordinator {
				g.upgrade(g.coordinator)
			}
			g.needSandbox()
			for range 2 {
				g.addAgent(always, "--cores", "1", "--native")
			}
			g.awaitEligible(3)
			g.addEarlierJobs(c.earlierJobs)

			build := func(recipe string) string {
				dir, start := t.TempDir(), time.Now()
				if err := os.WriteFile(filepath.Join(dir, "Makefile"), []byte(makefileHead+recipe+" >$@\n"), 0o600); err != nil {
					t.Fatal(err)
				}
				mustBash(t, dir, fmt.Sprintf("mkdir in out; for i in $(seq %d); do seq $i 999 >in/$i; done", c.commands))
				mustBash(t, dir, fmt.Sprintf("GRID_CONFIG=%q timeout 400 make -k -j%d", g.path(g.submitter), c.commands))
				t.Logf("make took %v", time.Since(start))
				return listTree(t, filepath.Join(dir, "out"))
			}
			got := build(fmt.Sprintf("%q parallel -k 'head -n {} $< | sha256sum' ::: 1 20 300", program("gridctl")))
			if want := build("for n in 1 20 300; do head -n $$n $< | sha256sum; done"); got != want {
				t.Errorf("on the grid:\n%s\ndirectly:\n%s", got, want)
			}
		})
	}
}
