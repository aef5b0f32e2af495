package gridtest_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

func inBundlesOf(n uint32) func(*manifest.Manifest) {
	return func(m *manifest.Manifest) { m.Bundle = n }
}

// asSubmitter calls f with the client of the job's submitter.
func asSubmitter(g *gridtest.Grid, j *gridtest.Job, f func(*gridclient.Client, records.Job) error) {
	g.T.Helper()
	c, err := j.By.Connect()
	if err != nil {
		g.T.Fatal(err)
	}
	defer c.Close()
	job, err := c.Jobs.FindJob(g.T.Context(), j.ID.String())
	if err == nil {
		err = f(c, job)
	}
	if err != nil {
		g.T.Fatal(err)
	}
}

func changeControl(g *gridtest.Grid, j *gridtest.Job, change func(*record.Control)) {
	g.T.Helper()
	asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
		return whole(c, job).ChangeControl(g.T.Context(), change)
	})
}

func clientStatus(g *gridtest.Grid, j *gridtest.Job) (s progress.Status) {
	g.T.Helper()
	asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
		s = c.Progress.Status(g.T.Context(), job)
		return nil
	})
	return s
}

func TestSmallJobOvertakesALargeBundle(t *testing.T) {
	testenv.Slow(t)
	for _, unit := range []time.Duration{time.Second, time.Minute} {
		for _, owner := range []string{"", "other"} {
			t.Run(fmt.Sprint(unit, owner), func(t *testing.T) {
				gridtest.Run(t, 2, func(g *gridtest.Grid) {
					g.Work(gridtest.Takes(unit))
					large := g.Submit(10_000, inBundlesOf(1000))
					time.Sleep(3*unit + unit/2)
					if large.Accepted() == 0 {
						g.T.Error("the large job shows no progress")
					}
					user := g.User
					if owner != "" {
						user = g.NewUser(peer.Submitter, owner)
					}
					user.Submit(2).Await(2*unit + 5*time.Second)
				})
			})
		}
	}
}

func TestPriorityOrdersOwnJobs(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Second))
		g.Submit(10_000, func(m *manifest.Manifest) { m.Priority = 1 })
		time.Sleep(5 * time.Second)
		low := g.Submit(40)
		time.Sleep(time.Minute)
		if n := low.Accepted(); n > 0 {
			t.Errorf("%d units of the lower priority ran", n)
		}
		changeControl(g, low, func(c *record.Control) { c.Priority = 2 })
		low.Await(25 * time.Second)
	})
}

func TestHoldSurvivesRestartsAndLosesNoWork(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 5, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(10 * time.Second))
		j := g.Submit(200, inBundlesOf(20))
		time.Sleep(25 * time.Second)
		changeControl(g, j, func(c *record.Control) { c.Held = true })
		started := g.Started()
		time.Sleep(time.Minute)
		for _, m := range g.Agents {
			m.Stop()
			m.Start()
			g.AwaitPool(5)
		}
		time.Sleep(2 * time.Minute)
		if s := clientStatus(g, j); g.Started() != started || s.State != progress.StateHeld || s.Accepted != uint64(started) || s.Over() {
			t.Errorf("%d units had started at the hold, %d now: %+v", started, g.Started(), s)
		}
		changeControl(g, j, func(c *record.Control) { c.Held = false })
		j.Await(10 * time.Minute)
		j.Each(1, 1)
	})
}

func TestFailureLimit(t *testing.T) {
	testenv.Slow(t)
	for name, test := range map[string]struct {
		limit    int64
		bundle   uint32
		failFrom uint64
		held     bool
	}{
		"all fail":            {manifest.HoldIfFirstFail, 1, 0, true},
		"all fail in bundles": {manifest.HoldIfFirstFail, 100, 0, true},
		"one succeeds":        {manifest.HoldIfFirstFail, 100, 1, false},
		"max_failures":        {3, 100, 10, true},
		"older gridctl":       {0, 100, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 2, func(g *gridtest.Grid) {
				g.Work(func(u gridtest.Unit) gridtest.Result {
					r := gridtest.Takes(50 * time.Millisecond)(u)
					if u.Number >= test.failFrom {
						r.Failure = jobs.Failure{Kind: jobs.FailureExit, Text: "exit code 2"}
					}
					return r
				})
				j := g.Submit(1000, func(m *manifest.Manifest) { m.Bundle, m.MaxFailures = test.bundle, test.limit })
				time.Sleep(3 * time.Minute)
				if s := clientStatus(g, j); !s.Over() || s.FailureLimit != test.held || test.held && g.Started() > 400 {
					g.T.Fatalf("after %d runs: %+v", g.Started(), s)
				}
				changeControl(g, j, func(c *record.Control) { c.IgnoreFailures = true })
				time.Sleep(3 * time.Minute)
				if s := clientStatus(g, j); s.Failed != 1000-test.failFrom {
					g.T.Errorf("after the release: %+v", s)
				}
			})
		})
	}
}

func TestCancelledWorkIsAccounted(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(20 * time.Second))
		j := g.Submit(1000, inBundlesOf(100))
		time.Sleep(50 * time.Second)
		used := time.Duration(g.Running()) * 50 * time.Second
		j.Cancel()
		time.Sleep(time.Minute)
		if s := g.Spent(j.Manifest.Submitter); (time.Duration(s.Total()-s.CPU[ledger.OverheadCPU])*time.Microsecond - used).Abs() > used/20 {
			t.Errorf("units used %s; accounted: %+v", used, s)
		}
	})
}

func TestWhy(t *testing.T) {
	native := func(platform string) func(*manifest.Manifest) {
		return func(m *manifest.Manifest) { m.Runtime, m.Platforms = manifest.RuntimeNative, []string{platform} }
	}
	failPrepare := func(err error) func(*gridtest.Grid) {
		return func(g *gridtest.Grid) { g.Prepare(func(*executor.Program) error { return err }) }
	}
	nothing, plain := func(*gridtest.Grid) {}, inBundlesOf(1)
	for code, test := range map[string]struct {
		setUp func(*gridtest.Grid)
		job   func(*manifest.Manifest)
	}{
		"none":       {nothing, plain},
		"platform":   {nothing, native("other")},
		"native_off": {nothing, native(jobs.Platform())},
		"command":    {failPrepare(executor.ErrNoCommand), plain},
		"scripts":    {failPrepare(executor.ErrNoScripts), plain},
		"disk":       {failPrepare(jobs.Errorf(jobs.Exhausted, "no room")), plain},
		"fault":      {failPrepare(errors.New("broken")), plain},
		"other_job":  {func(g *gridtest.Grid) { g.Submit(100) }, plain},
		"memory": {func(g *gridtest.Grid) {
			for _, m := range g.Agents {
				m.SetAllotment(agent.Allotment{Slots: 64, Memory: 1 << 20})
			}
		}, plain},
	} {
		t.Run(code, func(t *testing.T) {
			gridtest.Run(t, 2, func(g *gridtest.Grid) {
				g.Work(gridtest.Takes(time.Hour))
				test.setUp(g)
				time.Sleep(time.Second)
				j := g.Submit(100, test.job)
				time.Sleep(20 * time.Second)
				asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
					got, err := reasonsFor(g, c, job)
					if err == nil && (len(got[0]) != 1 || got[0][0].Code != code || got[0][0].Agents != 2) {
						g.T.Errorf("got %+v", got)
					}
					return err
				})
			})
		})
	}
}

func TestAgentsFetchOnlyTheirOwnUnitsFiles(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 8, func(g *gridtest.Grid) {
		table, err := (&manifest.Table{Inputs: []string{"${unit}"}}).Encode()
		inputs := []manifest.Input{{Path: "table", Role: manifest.RoleTable, Blob: g.User.AddFile(table)}}
		for n := range 64 {
			inputs = append(inputs, manifest.Input{Path: fmt.Sprint(n), Role: manifest.RolePerUnit, Blob: g.User.AddFile(fmt.Append(nil, "file", n))})
		}
		list, listErr := manifest.EncodeInputs(inputs)
		if err := errors.Join(err, listErr); err != nil {
			g.T.Fatal(err)
		}
		g.Work(gridtest.Takes(time.Second))
		j := g.Submit(64, func(m *manifest.Manifest) { m.Inputs, m.Features = g.User.AddFile(list), []string{"roles"} })
		j.Await(time.Minute)
		time.Sleep(10 * time.Minute) // for repair
		most := 0
		for n, in := range inputs[1:] {
			copies := 0
			for _, m := range g.Agents {
				if m.Node().Blobs.Vouches(j.ID, in.Blob.Digest) {
					copies++
				} else if m == j.Runs(uint64(n))[0].On {
					t.Errorf("unit %d ran without its file", n)
				}
			}
			most = max(most, copies)
		}
		if t.Logf("at most %d copies", most); most > 5 {
			t.Errorf("a file has %d copies", most)
		}
	})
}
