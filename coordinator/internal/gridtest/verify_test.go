package gridtest_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	userjob "idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/verify"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// withJob calls use with a new client of the job's submitter.
func withJob(g *gridtest.Grid, j *gridtest.Job, use func(*gridclient.Client, records.Job) error) error {
	c, err := j.By.Connect()
	if err != nil {
		return err
	}
	job, err := c.Jobs.FindJob(g.T.Context(), j.ID.String())
	if err == nil {
		err = use(c, job)
	}
	return errors.Join(err, c.Close())
}

// verified verifies a job, and checks that this leaves the job as it was and no other job alive.
func verified(g *gridtest.Grid, j *gridtest.Job, o userjob.VerifyOptions, want verify.Verdict) (r *verify.Report) {
	g.T.Helper()
	before := j.Outcomes()
	if err := withJob(g, j, func(c *gridclient.Client, job records.Job) error {
		retries := len(whole(c, job).Runs())
		result, err := whole(c, job).Verify(g.T.Context(), o)
		if len(whole(c, job).Runs()) != retries {
			g.T.Error("a check job counts as a retry")
		}
		if err == nil {
			r = result.Report
		}
		return err
	}); err != nil {
		g.T.Fatal(err)
	}
	if r.Verdict != want {
		g.T.Fatalf("expected the verdict %s: %+v", want, r)
	}
	if !maps.EqualFunc(before, j.Outcomes(), func(a, b record.Outcome) bool { return a.Digest() == b.Digest() }) {
		g.T.Error("the job's results have changed")
	}
	expectLiveChecks(g, j, 0)
	return r
}

func expectLiveChecks(g *gridtest.Grid, j *gridtest.Job, want int) {
	g.T.Helper()
	live := slices.DeleteFunc(g.Coordinator.Node().Store.RunnableJobs(), func(o records.Job) bool { return !o.Manifest.IsCheckOf(j.ID) })
	if len(live) != want {
		g.T.Errorf("%d check jobs are live, expected %d", len(live), want)
	}
}

// wrongOn lets some machines give the same wrong answer. All machines write something else to standard error.
func wrongOn(faulty []*gridtest.Machine, takes time.Duration) gridtest.Work {
	return func(u gridtest.Unit) gridtest.Result {
		r := gridtest.Takes(takes)(u)
		if r.Outcome.Stderr = []byte(u.On.IP); slices.Contains(faulty, u.On) {
			r.Outcome.Stdout = []byte("wrong")
		}
		return r
	}
}

func finished(j *gridtest.Job) *gridtest.Job {
	j.Await(time.Hour)
	return j
}

func TestVerifyNamesFaultyPCs(t *testing.T) {
	for _, test := range []struct {
		pcs, faulty, units int
		suite              func(testing.TB)
	}{{3, 1, 30, nil}, {8, 2, 80, nil}, {100, 5, 2000, testenv.Nightly}} {
		t.Run(fmt.Sprintf("%d of %d", test.faulty, test.pcs), func(t *testing.T) {
			if test.suite != nil {
				test.suite(t)
			}
			gridtest.Run(t, test.pcs, func(g *gridtest.Grid) {
				faulty := g.Agents[:test.faulty]
				g.Work(wrongOn(faulty, 10*time.Second))
				j := finished(g.Submit(uint64(test.units)))
				started, began := g.Started(), time.Now()
				r := verified(g, j, userjob.VerifyOptions{Percent: 2}, verify.Faulty)
				t.Logf("%d units on %d PCs: %d sampled, %d check results, %d runs started, in %s",
					test.units, r.PCs, r.Sampled, r.Checks, g.Started()-started, time.Since(began))
				var listed []uint64
				for _, f := range r.Faults {
					if listed = append(listed, f.Reported...); !slices.ContainsFunc(faulty, func(m *gridtest.Machine) bool { return m.Node().ID() == f.PC }) {
						t.Errorf("the honest PC %s is named", f.PC.Short())
					}
				}
				if len(r.Faults) != test.faulty || len(r.Disputes)+len(r.Unchecked) > 0 {
					t.Errorf("got %+v", r)
				}
				for unit, o := range j.Outcomes() {
					if wrong := string(o.Stdout) == "wrong"; wrong != slices.Contains(listed, unit) {
						t.Errorf("unit %d: wrong is %t, and the list is %v", unit, wrong, listed)
					}
				}
			})
		})
	}
}

func TestVerifyListsUnitsResumedFromAFaultyPC(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		bad, work := g.Agents[0], wrongOn(g.Agents[:1], time.Minute)
		g.Work(func(u gridtest.Unit) gridtest.Result {
			r := work(u)
			r.Saves = true
			return r
		})
		j := g.Submit(40, func(m *manifest.Manifest) { m.Checkpoint = 10 * time.Second })
		time.Sleep(150 * time.Second)
		var moved []uint64
		for _, run := range g.InHand(bad) {
			moved = append(moved, run.Number)
		}
		bad.Stop()
		finished(j)
		bad.Start()
		g.AwaitPool(4)
		r := verified(g, j, userjob.VerifyOptions{}, verify.Faulty)
		if slices.Sort(moved); len(moved) == 0 || len(r.Faults) != 1 || !slices.Equal(r.Faults[0].Resumed, moved) {
			t.Errorf("units %v moved; got %+v", moved, r.Faults)
		}
	})
}

func TestVerifyTellsARandomProgramFromAFaultyPC(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(func(gridtest.Unit) gridtest.Result {
			return gridtest.Result{Takes: time.Second, Outcome: record.Outcome{Stdout: fmt.Appendf(nil, "1.00000%d\n", rand.N(2))}}
		})
		j := finished(g.Submit(60))
		verified(g, j, userjob.VerifyOptions{Percent: 100}, verify.NotReproducible)
		j = finished(g.Submit(60))
		if r := verified(g, j, userjob.VerifyOptions{Units: 20, Tolerance: 1e-5}, verify.Verified); r.Confirmed != 20 || r.Checks != 20 {
			t.Errorf("got %+v", r)
		}
	})
}

func TestVerifyingAgainKeepsAnEarlierDifference(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		var ran atomic.Bool
		g.Work(func(u gridtest.Unit) gridtest.Result {
			r := gridtest.Result{Takes: time.Second}
			if u.Number == 100 && !ran.Swap(true) {
				r.Outcome.Stdout = []byte("wrong")
			}
			return r
		})
		j := finished(g.Submit(200))
		verified(g, j, userjob.VerifyOptions{Percent: 100}, verify.Undecided)
		if r := verified(g, j, userjob.VerifyOptions{}, verify.Undecided); len(r.Disputes) != 1 || r.Disputes[0].Unit != 100 {
			t.Errorf("got %+v", r)
		}
	})
}

func TestVerifySamplesUnitsWhoseRunsDiffered(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		g.Work(func(u gridtest.Unit) gridtest.Result {
			r := gridtest.Result{Takes: 5 * time.Second}
			if u.Number == 300 {
				r.Outcome.Stdout = []byte(u.On.IP)
			}
			return r
		})
		j := g.Submit(400)
		time.Sleep(10 * time.Second)
		g.Partition(g.Agents[:2], g.Agents[2:]) // Both sides run the job.
		time.Sleep(30 * time.Minute)
		g.Heal()
		g.AwaitPool(4)
		g.Eventually(30*time.Minute, "the stewards have both runs", func() bool {
			return j.LedgersEqual() && j.Counts(j.Stewards(jobs.ShardID{Job: j.ID})[0]).Differs == 1
		})
		verified(g, j, userjob.VerifyOptions{}, verify.NotReproducible)
	})
}

// TestVerifyRetriedNativeJob has units that succeed only with the longer timeout of their retry.
func TestVerifyRetriedNativeJob(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		allowNative(g, func() error { return nil })
		g.Work(func(u gridtest.Unit) gridtest.Result {
			return gridtest.Result{Takes: time.Duration(1+u.Number%2*20) * time.Second, Outcome: record.Outcome{Stdout: fmt.Append(nil, u.Number)}}
		})
		j := finished(g.Submit(12, nativeJob(0, 64<<20), func(m *manifest.Manifest) {
			m.Timeout, m.Platforms = 10*time.Second, []string{jobs.Platform(), "another"}
		}))
		if r := verified(g, j, userjob.VerifyOptions{Percent: 100}, verify.Verified); r.Confirmed != 6 {
			t.Errorf("before the retry: %+v", r)
		}
		if err := withJob(g, j, func(c *gridclient.Client, job records.Job) error {
			_, err := whole(c, job).Retry(g.T.Context(), userjob.Limits{Timeout: time.Minute})
			if _, early := whole(c, job).Verify(g.T.Context(), userjob.VerifyOptions{}); !errors.Is(early, userjob.ErrUnfinished) {
				t.Errorf("during the retry: %v", early)
			}
			followErr := whole(c, job).Await(g.T.Context())
			return errors.Join(err, followErr)
		}); err != nil {
			t.Fatal(err)
		}
		if r := verified(g, j, userjob.VerifyOptions{Percent: 100}, verify.Verified); r.Confirmed != 12 {
			t.Errorf("after the retry: %+v", r)
		}
	})
}

func TestVerifyComparesExitCodes(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		bad := g.Agents[0]
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.On == bad {
				return gridtest.Result{Takes: time.Second}
			}
			return gridtest.Result{Takes: time.Second, Outcome: record.Outcome{ExitCode: 1}, Failure: jobs.Failure{Kind: jobs.FailureExit, Text: "exit code 1"}}
		})
		r := verified(g, finished(g.Submit(20)), userjob.VerifyOptions{}, verify.Faulty)
		if len(r.Faults) != 1 || r.Faults[0].PC != bad.Node().ID() {
			t.Errorf("got %+v", r)
		}
	})
}

func TestVerifyWithTooFewPCs(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Agents[1].SetAllotment(agent.Allotment{Slots: gridtest.Slots, Memory: 1 << 20})
		j := finished(g.Submit(5))
		began := time.Now()
		r := verified(g, j, userjob.VerifyOptions{}, verify.Incomplete)
		if len(r.Unchecked) != 3 || !strings.HasPrefix(r.Unchecked[0].Reason, "no other PC took it: less than 64") || time.Since(began) > 3*time.Minute {
			t.Errorf("after %s: %+v", time.Since(began), r)
		}
		g.Agents[1].Stop()
		g.AwaitPool(1)
		if r := verified(g, j, userjob.VerifyOptions{}, verify.Incomplete); r.Unchecked[0].Reason != "no other PC that can run it offers cores" {
			t.Errorf("got %+v", r)
		}
	})
}

func TestVerifyWaitsForBusyPCs(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(5 * time.Second))
		j := finished(g.Submit(8))
		g.Work(gridtest.Takes(10 * time.Minute))
		g.Submit(2 * gridtest.Slots)
		g.Eventually(time.Minute, "all cores are busy", func() bool { return g.Running() == 2*gridtest.Slots })
		verified(g, j, userjob.VerifyOptions{}, verify.Verified)
	})
}

func TestInterruptedVerifyLeavesNoJob(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(5 * time.Second))
		j := finished(g.Submit(8))
		g.Work(gridtest.Takes(time.Hour))
		interrupted := func(after time.Duration, meanwhile func(progress.Poll)) {
			t.Helper()
			ctx, cancel := context.WithTimeout(g.T.Context(), after)
			defer cancel()
			if err := withJob(g, j, func(c *gridclient.Client, job records.Job) error {
				_, err := whole(c, job).Verify(ctx, userjob.VerifyOptions{Progress: meanwhile})
				return err
			}); err == nil {
				t.Errorf("no error after %s", after)
			}
			time.Sleep(time.Second)
			expectLiveChecks(g, j, 0)
		}
		for after := 20 * time.Millisecond; after < 200*time.Millisecond; after += 3 * time.Millisecond { // also during a submission
			interrupted(after, nil)
		}
		interrupted(time.Minute, nil)
		g.Eventually(time.Minute, "the units have stopped", func() bool { return g.Running() == 0 })

		// Ending the job ends its checks, whose gridctl may have been killed.
		var sealed atomic.Bool
		interrupted(time.Minute, func(progress.Poll) {
			if sealed.Swap(true) {
				return
			}
			expectLiveChecks(g, j, 2)
			if err := withJob(g, j, func(c *gridclient.Client, job records.Job) error {
				_, err := whole(c, job).Seal(g.T.Context())
				return err
			}); err != nil {
				t.Error(err)
			}
			expectLiveChecks(g, j, 0)
		})
	})
}

func TestVerifyConfidentialJob(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 6, func(g *gridtest.Grid) {
		members := g.Agents[:3]
		changeGroup(g, true, members...)
		g.Work(wrongOn(members[:1], time.Second))
		j := finished(submitToGroup(g, 30))
		r := verified(g, j, userjob.VerifyOptions{}, verify.Faulty)
		if len(r.Faults) != 1 || r.Faults[0].PC != members[0].Node().ID() || r.Confirmed < 2*verify.UnitsPerPC || len(r.Disputes)+len(r.Unchecked) > 0 {
			t.Errorf("got %+v", r)
		}
	})
}

func TestTwoBrokenPCsDoNotOutvoteAHealthyOne(t *testing.T) {
	testenv.Slow(t)
	for _, crash := range []record.Outcome{{ExitCode: 127}, {ExitCode: 1, Stderr: []byte("no such library")}} {
		t.Run(fmt.Sprint(crash.ExitCode), func(t *testing.T) {
			gridtest.Run(t, 3, func(g *gridtest.Grid) {
				g.Work(func(u gridtest.Unit) gridtest.Result {
					if u.On == g.Agents[0] {
						return gridtest.Result{Takes: time.Second}
					}
					return gridtest.Result{Takes: time.Second, Outcome: crash, Failure: jobs.Failure{Kind: jobs.FailureExit, Text: "crashed"}}
				})
				if r := verified(g, finished(g.Submit(20)), userjob.VerifyOptions{}, verify.Incomplete); len(r.Faults) > 0 {
					t.Errorf("got %+v", r)
				}
			})
		})
	}
}
