package gridtest_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/waiting"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

func missingLibrary(gridtest.Unit) gridtest.Result {
	return gridtest.Result{
		Takes: time.Second, Failure: jobs.Failure{Kind: jobs.FailureExit, Text: "exit code 127"},
		Outcome: record.Outcome{ExitCode: 127, Stderr: []byte("libm.so.6: no such file\n")},
	}
}

// leaveOnlyFirstAgentOn waits until the agents have saved their lists of recent members, and stops all but the first.
func leaveOnlyFirstAgentOn(g *gridtest.Grid) {
	time.Sleep(15 * time.Minute)
	for _, m := range g.Agents[1:] {
		m.Stop()
	}
	g.AwaitPool(1)
}

func expectUndecided(g *gridtest.Grid, j *gridtest.Job) {
	g.T.Helper()
	asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
		list := []records.Job{job}
		all := c.Progress.Statuses(g.T.Context(), list)
		waiting.Explain(g.T.Context(), c.Conn, c.Files, list, all)
		if s := all[0]; s.State != progress.StateRunning || s.Open != s.Units || !strings.Contains(s.Waiting, "wait for other PCs") ||
			!strings.HasSuffix(s.Undecided.Error, "exit code 127\nlibm.so.6: no such file") {
			g.T.Fatalf("%+v", s)
		}
		return nil
	})
}

// The broken PC is also the job's only steward, and restarts during the night.
func TestBrokenPCAloneAtNightFailsNoUnit(t *testing.T) {
	testenv.Slow(t)
	for _, test := range []struct {
		units   uint64
		retries uint32
	}{{3, 2}, {3, 0}, {30, 2}} {
		t.Run(fmt.Sprintf("%d units, %d retries", test.units, test.retries), func(t *testing.T) {
			gridtest.Run(t, 3, func(g *gridtest.Grid) {
				broken := g.Agents[0]
				g.Work(func(u gridtest.Unit) gridtest.Result {
					if u.On == broken {
						return missingLibrary(u)
					}
					return gridtest.Takes(10 * time.Second)(u)
				})
				leaveOnlyFirstAgentOn(g)
				j := g.Submit(test.units, func(m *manifest.Manifest) { m.Retries, m.MaxFailures = test.retries, manifest.HoldIfFirstFail })
				time.Sleep(20 * time.Second)
				expectUndecided(g, j)
				time.Sleep(30 * time.Minute)
				broken.Stop()
				broken.Start()
				time.Sleep(30 * time.Minute)
				expectUndecided(g, j)
				if runs := g.Started(); runs > 50 {
					g.T.Errorf("the broken PC ran %d units in an hour", runs)
				}

				for _, m := range g.Agents[1:] {
					m.Start()
				}
				j.Await(10 * time.Minute)
				if s := clientStatus(g, j); s.Accepted != test.units || s.Undecided.Waits {
					g.T.Errorf("in the morning: %+v", s)
				}
			})
		})
	}
}

func TestBrokenJobFailsOnceThreePCsHaveTriedIt(t *testing.T) {
	testenv.Slow(t)
	for _, retries := range []uint32{0, 2} {
		t.Run(fmt.Sprint(retries, " retries"), func(t *testing.T) {
			gridtest.Run(t, 4, func(g *gridtest.Grid) {
				g.Work(missingLibrary)
				leaveOnlyFirstAgentOn(g)
				j := g.Submit(3, func(m *manifest.Manifest) { m.Retries = retries })
				time.Sleep(10 * time.Minute)
				expectUndecided(g, j)
				g.Agents[1].Start()
				g.Agents[2].Start() // The fourth PC stays off.
				j.Await(10 * time.Minute)
				if s := clientStatus(g, j); s.Failed != 3 {
					g.T.Errorf("%+v", s)
				}
			})
		})
	}
}

func TestOnlyTheSubmitterReadsAConfidentialFailureSample(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(missingLibrary)
		changeGroup(g, true, g.Agents...)
		leaveOnlyFirstAgentOn(g)
		j := submitToGroup(g, 1)
		time.Sleep(time.Minute)
		expectUndecided(g, j)
		withClient(g, g.NewUser(peer.Operator, "it"), func(ctx context.Context, c *gridclient.Client) error {
			job, err := c.Jobs.FindJob(ctx, j.ID.String())
			if err != nil {
				return err
			}
			if got := c.Progress.Status(ctx, job).Undecided.Error; !strings.HasSuffix(got, confidential.HiddenText) {
				g.T.Errorf("an operator reads %q", got)
			}
			return nil
		})
	})
}
