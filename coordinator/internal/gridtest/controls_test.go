package gridtest_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	userjob "idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// command is a client that has looked up a job, as gridctl does before it changes anything.
type command func(*gridclient.Client, records.Job) error

func controlCommand(g *gridtest.Grid, change func(*record.Control)) command {
	return func(c *gridclient.Client, job records.Job) error {
		return whole(c, job).ChangeControl(g.T.Context(), change)
	}
}

func retryCommand(g *gridtest.Grid, limits userjob.Limits) command {
	return func(c *gridclient.Client, job records.Job) error {
		_, err := whole(c, job).Retry(g.T.Context(), limits)
		return err
	}
}

// overlapping runs two commands that both look the job up before either acts. The second acts after delay.
func overlapping(g *gridtest.Grid, j *gridtest.Job, delay time.Duration, first, second command) {
	asSubmitter(g, j, func(a *gridclient.Client, jobOfA records.Job) error {
		asSubmitter(g, j, func(b *gridclient.Client, jobOfB records.Job) error {
			var firstErr error
			var running sync.WaitGroup
			running.Go(func() { firstErr = first(a, jobOfA) })
			time.Sleep(delay)
			secondErr := second(b, jobOfB)
			running.Wait()
			return errors.Join(firstErr, secondErr)
		})
		return nil
	})
}

// failedJob returns a job all of whose units have failed. They succeed from now on, in ten seconds each.
func failedJob(g *gridtest.Grid, units uint64) *gridtest.Job {
	var repaired atomic.Bool
	g.Work(func(u gridtest.Unit) gridtest.Result {
		r := gridtest.Takes(10 * time.Second)(u)
		if !repaired.Load() {
			r.Failure = jobs.Failure{Kind: jobs.FailureExit, Text: "exit code 1"}
		}
		return r
	})
	j := g.Submit(units, func(m *manifest.Manifest) { m.Bundle, m.Retries, m.MaxFailures = 1, 0, 0 })
	g.Eventually(time.Hour, "all units fail", func() bool { return j.Counts(g.Agents[0]).Failed == units })
	time.Sleep(time.Minute)
	repaired.Store(true)
	return j
}

// controlsOf returns the settings of a job and of its retries.
func controlsOf(g *gridtest.Grid, j *gridtest.Job) (controls []record.Control) {
	asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
		for _, run := range whole(c, job).Runs() {
			controls = append(controls, run.Control())
		}
		return nil
	})
	return controls
}

func TestControlsApplyToRetries(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		const units = 40
		j := failedJob(g, units)
		before := g.Started()
		changeControl(g, j, func(c *record.Control) { c.Held, c.Priority = true, 7 })
		asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
			if err := retryCommand(g, userjob.Limits{})(c, job); jobs.KindOf(err) != jobs.Denied {
				g.T.Errorf("retry of a held job: %v", err)
			}
			return nil
		})
		changeControl(g, j, func(c *record.Control) { c.Held = false })
		asSubmitter(g, j, retryCommand(g, userjob.Limits{}))
		if got := controlsOf(g, j); len(got) != 2 || got[1].Priority != 7 {
			g.T.Fatalf("the retry has not inherited the priority: %+v", got)
		}
		time.Sleep(15 * time.Second)
		changeControl(g, j, func(c *record.Control) { c.Held = true })
		changeControl(g, j, func(c *record.Control) { c.Priority = -3 })
		started := g.Started()
		time.Sleep(10 * time.Minute)
		if got := controlsOf(g, j)[1]; g.Started() != started || started == before+units || !got.Held || got.Priority != -3 {
			g.T.Errorf("%d units had started at the hold, %d now; the retry has %+v", started-before, g.Started()-before, got)
		}
		changeControl(g, j, func(c *record.Control) { c.Held = false })
		g.Eventually(time.Hour, "the retry resumes", func() bool { return g.Started() == before+units })
	})
}

var overlaps = []time.Duration{0, time.Millisecond, 3 * time.Millisecond, 2 * time.Second}

func TestSimultaneousRetriesRunUnitsOnce(t *testing.T) {
	testenv.Slow(t)
	for _, delay := range overlaps {
		t.Run(fmt.Sprint(delay), func(t *testing.T) {
			gridtest.Run(t, 2, func(g *gridtest.Grid) {
				j := failedJob(g, 4)
				before := g.Started()
				overlapping(g, j, delay, retryCommand(g, userjob.Limits{}), retryCommand(g, userjob.Limits{Timeout: time.Hour}))
				time.Sleep(5 * time.Minute)
				if runs := len(controlsOf(g, j)); g.Started()-before != 4 || runs != 2 {
					g.T.Errorf("%d retries ran %d units, want 1 and 4", runs-1, g.Started()-before)
				}
			})
		})
	}
}

func TestHoldDuringARetryHoldsIt(t *testing.T) {
	testenv.Slow(t)
	for _, delay := range overlaps {
		t.Run(fmt.Sprint(delay), func(t *testing.T) {
			gridtest.Run(t, 2, func(g *gridtest.Grid) {
				j := failedJob(g, 4)
				hold := controlCommand(g, func(c *record.Control) { c.Held = true })
				overlapping(g, j, delay, hold, retryCommand(g, userjob.Limits{}))
				if got := controlsOf(g, j); len(got) != 2 || !got[0].Held || !got[1].Held {
					g.T.Errorf("the job and its retry have %+v", got)
				}
			})
		})
	}
}

func TestSimultaneousHoldAndPriorityBothTakeEffect(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Hour))
		hold := controlCommand(g, func(c *record.Control) { c.Held = true })
		priority := controlCommand(g, func(c *record.Control) { c.Priority = 5 })
		for _, delay := range overlaps {
			for first, commands := range map[string][2]command{"hold": {hold, priority}, "priority": {priority, hold}} {
				j := g.Submit(1)
				overlapping(g, j, delay, commands[0], commands[1])
				if got := controlsOf(g, j)[0]; !got.Held || got.Priority != 5 {
					g.T.Errorf("%s first, by %v: the job has %+v", first, delay, got)
				}
			}
		}
	})
}

func TestSubmitterCannotReleaseAnOperatorsHold(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(10 * time.Second))
		j := g.Submit(100)
		forOperator := *j
		forOperator.By = g.NewUser(peer.Operator, "it")
		// A modified gridctl skips the check, and uses the last sequence number.
		release := record.Control{Job: j.ID, Sequence: 1 << 62}
		forceRelease := func() {
			for _, m := range append(g.On(), g.Coordinator) {
				m.Give(records.WithChains{Record: records.Record{Envelope: record.Sign(record.TypeControl, release.Encode(), j.By.Identity.Key)}})
			}
		}
		staysHeld := func(after string) {
			time.Sleep(time.Minute)
			started := g.Started()
			if time.Sleep(10 * time.Minute); g.Started() != started || j.Done() {
				g.T.Fatalf("units ran after %s", after)
			}
		}

		changeControl(g, &forOperator, func(c *record.Control) { c.Held = true })
		changeControl(g, j, func(c *record.Control) { c.Priority = 3 })
		asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
			err := controlCommand(g, func(c *record.Control) { c.Held = false })(c, job)
			if jobs.KindOf(err) != jobs.Denied || !strings.Contains(err.Error(), "held by an operator") || job.Control().Priority != 3 {
				g.T.Errorf("the submitter's release of %+v: %v", job.Control(), err)
			}
			return nil
		})
		forceRelease()
		staysHeld("the submitter's release")

		changeControl(g, &forOperator, func(c *record.Control) { c.Held = false })
		before := g.Started()
		g.Eventually(5*time.Minute, "the job resumes", func() bool { return g.Started() > before })
		changeControl(g, &forOperator, func(c *record.Control) { c.Held = true })
		staysHeld("the operator's second hold")
	})
}
