package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

func inBundlesOf(n uint32) func(*manifest.Manifest) {
	return func(m *manifest.Manifest) { m.Bundle = n }
}

func remoteProgram(m *manifest.Manifest) {
	m.Program = jobs.Blob{Digest: jobs.DigestOf([]byte("remote")), Size: 6}
}

// failsWith makes one unit end at once with a result or an error. The others take a second.
func failsWith(unit uint64, result executor.Result, err error) func(uint64, *executor.Unit) (time.Duration, executor.Result, error) {
	return func(number uint64, _ *executor.Unit) (time.Duration, executor.Result, error) {
		if number == unit {
			return 0, result, err
		}
		return time.Second, executor.Result{}, nil
	}
}

func TestJobRunsAndWorkerFallsIdle(t *testing.T) {
	withRig(t, func(r *rig) {
		r.pass(time.Second)
		r.expectIdle("no live job is known here")
		job := r.submit(3)
		r.pass(4 * time.Minute)
		if first := r.sent()[0]; r.counts(job).Accepted != 3 || len(r.starts()) != 3 || first.GetSpeed() != 1500 || !first.GetPrepared() {
			t.Errorf("%+v after starting %v; first request %v", r.counts(job), r.starts(), first)
		}
		r.expectIdle("no open units in any live job")
		before := r.Steps()
		if r.pass(time.Hour); r.Steps()-before > 400 {
			t.Errorf("%d steps in an idle hour", r.Steps()-before)
		}
	})
}

func TestAgentFaultReportsFinishedUnitsAndBacksOff(t *testing.T) {
	withRig(t, func(r *rig) {
		r.unit = failsWith(6, executor.Result{}, errors.New("no executor\nat all"))
		job := r.submit(10, inBundlesOf(10))
		r.pass(10 * time.Second)
		r.Wake(job.ID)
		r.pass(time.Second)
		if c := r.counts(job); c.Accepted != 6 || c.Failed != 0 || len(r.starts()) != 7 || len(r.lastHeld()) > 0 || r.obstaclesOf(job).Fault == nil {
			t.Errorf("%+v after starting %v; %v are held", c, r.starts(), r.lastHeld())
		}
		r.expectIdle("job test rests here for 25s after a fault: cannot run a unit: no executor")
	})
}

func TestUnitThatFillsTheScratchSpaceFailsAlone(t *testing.T) {
	withRig(t, func(r *rig) {
		r.unit = failsWith(1, executor.Result{}, executor.ErrScratchFull)
		job := r.submit(4)
		if r.pass(10 * time.Second); r.counts(job).Accepted != 3 || r.counts(job).Failed != 1 {
			t.Errorf("got %+v", r.counts(job))
		}
	})
}

func TestFailureOnTrialIsNotReported(t *testing.T) {
	withRig(t, func(r *rig) {
		r.trial, r.unit = true, failsWith(1, executor.Result{Failure: jobs.Failure{Kind: jobs.FailureTrap}}, nil)
		job := r.submit(2, inBundlesOf(2))
		r.pass(time.Minute)
		var failed []uint64
		for _, req := range r.sent() {
			failed = append(failed, req.GetFailedTrials()...)
		}
		if c := r.counts(job); c.Accepted != 1 || c.Open != 1 || !slices.Equal(failed, []uint64{0}) {
			t.Errorf("%+v; the steward got failed trials %v", c, failed)
		}
	})
}

func TestOnlyRepeatedKillsAreACrash(t *testing.T) {
	killed := jobs.Failure{Kind: jobs.FailureCrash, Text: "killed"}
	for name, set := range map[string]func(*rig){
		"unit": func(r *rig) { r.unit = failsWith(0, executor.Result{Failure: killed, Killed: true}, nil) },
		"compiler": func(r *rig) {
			r.prepare = func(context.Context) error { return &executor.UnusableError{Failure: killed, Killed: true} }
		},
	} {
		withRig(t, func(r *rig) {
			set(r)
			job := r.submit(1)
			r.pass((maxKills-1)*faultBackoff - time.Second)
			early := r.counts(job).Failed
			if r.pass(5 * time.Second); early != 0 || r.counts(job).Failed != 1 {
				t.Errorf("%s: %d units failed at first, then %d", name, early, r.counts(job).Failed)
			}
		})
	}
}

func TestFailedInstallationIsTriedAgain(t *testing.T) {
	withRig(t, func(r *rig) {
		fixedAt := time.Now().Add(time.Second)
		r.trial, r.prepare = true, func(context.Context) error {
			if time.Now().Before(fixedAt) {
				return &executor.UnusableError{Failure: jobs.Failure{Kind: jobs.FailureInput}}
			}
			return nil
		}
		job := r.submit(1)
		r.pass(failureLifetime)
		r.locked(func() { r.withhold = false })
		if r.pass(2 * time.Minute); r.counts(job).Accepted != 1 {
			t.Errorf("got %+v", r.counts(job))
		}
	})
}

func TestDiskBackoffEndsWhenThereIsRoom(t *testing.T) {
	withRig(t, func(r *rig) {
		r.agent.Dir.SetQuota(100 << 20)
		r.prepare = func(context.Context) error {
			if r.agent.Dir.Room() < 1<<30 {
				return jobs.Errorf(jobs.Exhausted, "no room")
			}
			return nil
		}
		job := r.submit(1)
		if r.pass(35 * time.Minute); !r.obstaclesOf(job).Disk || len(r.sent()) > 20 {
			t.Errorf("obstacles %+v, after %d exchanges", r.obstaclesOf(job), len(r.sent()))
		}
		r.agent.Dir.SetQuota(2 << 30)
		if r.pass(20 * time.Second); len(r.starts()) != 1 || r.obstaclesOf(job) != (Obstacles{}) {
			t.Errorf("with room, %v have started; obstacles %+v", r.starts(), r.obstaclesOf(job))
		}
	})
}

func TestBackoffDelays(t *testing.T) {
	full, lost := jobs.Errorf(jobs.Exhausted, "full"), fmt.Errorf("test: %w", executor.ErrSource)
	b, now := jobBackoff{}, time.Now()
	for i, step := range []struct {
		after time.Duration
		err   error
		want  time.Duration
	}{
		{0, full, faultBackoff},
		{0, full, faultBackoff}, // Several packs fail together.
		{faultBackoff, full, 2 * faultBackoff},
		{time.Hour, executor.ErrNoCommand, missingCommandBackoff},
		{time.Hour, lost, lostFileBackoff},
		{lostFileBackoff, lost, faultBackoff},
		{lostFileWindow, lost, lostFileBackoff},
		{time.Hour, executor.ErrNoScripts, noScriptsBackoff},
	} {
		now = now.Add(step.after)
		if b.begin(fault{err: step.err}, now); b.until.Sub(now) != step.want {
			t.Errorf("fault %d: backs off for %s, expected %s", i, b.until.Sub(now), step.want)
		}
	}
}

func TestFrozenUnitIsKept(t *testing.T) {
	keep := Allotment{GiveBack: true, KeepFrozen: 12 * time.Hour, KeptMemory: 1 << 30}
	ownerLeaves := func(r *rig) { r.offer(Allotment{Slots: 1, KeepFrozen: 12 * time.Hour}) }
	for name, test := range map[string]struct {
		then     func(*rig)
		accepted uint64
	}{
		"it resumes": {ownerLeaves, 1},
		"it finished elsewhere": {func(r *rig) {
			r.locked(func() { r.drop, r.withhold = []*gridv1.Run{{Count: 1}}, true })
			ownerLeaves(r)
		}, 0},
		"memory becomes short": {func(r *rig) { r.offer(Allotment{GiveBack: true}) }, 0},
		"its time is up":       {func(r *rig) { r.pass(11*time.Hour + time.Minute) }, 0},
	} {
		withRig(t, func(r *rig) {
			r.unit = takes(30 * time.Minute)
			job := r.submit(1)
			r.pass(25 * time.Minute)
			r.offer(keep)
			r.pass(time.Minute)
			requests := len(r.sent())
			r.pass(time.Hour)
			s := r.current()
			if len(s.Running) != 1 || len(s.Needs) != 1 || s.Held+len(r.lastHeld()) > 0 || len(r.sent()) > requests {
				t.Errorf("%s: while the unit is kept: %+v, and %d exchanges", name, s, len(r.sent())-requests)
			}
			r.locked(func() {
				if !slices.Equal(r.limits, []uint64{keep.KeptMemory}) || !slices.Equal(r.working, []bool{true, false}) {
					t.Errorf("%s: frozen units were limited to %v bytes; working was %v", name, r.limits, r.working)
				}
			})
			test.then(r)
			if r.pass(2 * time.Minute); r.counts(job).Accepted != test.accepted || len(r.starts()) != 1 || len(r.current().Running) > 0 {
				t.Errorf("%s: %+v after starting %v; status %+v", name, r.counts(job), r.starts(), r.current())
			}
		})
	}
}

func TestKeptUnitIsInvisibleToOthers(t *testing.T) {
	withRig(t, func(r *rig) {
		r.unit = takes(30 * time.Minute)
		job := r.submit(1)
		r.pass(25 * time.Minute)
		readable := func() bool {
			_, err := r.o.Output.Read(jobs.UnitID{Job: job.ID}, nil)
			return err == nil
		}
		reports := func() (n int) {
			r.agent.Must(r.agent.Store.WithLedger(jobs.ShardID{Job: job.ID}, func(l *ledger.Ledger) { n = l.Said(r.o.Author.ID).Asides }))
			return n
		}
		whileRunning := readable()
		r.offer(Allotment{GiveBack: true, KeepFrozen: time.Hour})
		r.pass(time.Minute)
		whileKept, before := readable(), reports()
		r.offer(Allotment{GiveBack: true})
		if r.pass(time.Hour); !whileRunning || whileKept || reports() != before {
			t.Errorf("its output is readable: %v, then %v; its end caused %d reports", whileRunning, whileKept, reports()-before)
		}
	})
}

func TestAgentFaultCountsAsAFailedTrial(t *testing.T) {
	for err, want := range map[error]int{errors.New("a library is damaged"): 1, jobs.Errorf(jobs.Exhausted, "full"): 0} {
		withRig(t, func(r *rig) {
			r.prepare = func(context.Context) error { return err }
			r.submit(1)
			if r.pass(time.Second); len(r.sent()[len(r.sent())-1].GetFailedTrials()) != want {
				t.Errorf("%v: sent %v", err, r.sent())
			}
		})
	}
}

func TestStalledUnitIsReleasedUnlessFrozen(t *testing.T) {
	for slots, wantHeld := range map[int]int{0: 1, 1: 0} {
		withRig(t, func(r *rig) {
			r.unit = func(_ uint64, u *executor.Unit) (time.Duration, executor.Result, error) {
				u.Used(executor.Usage{CPU: time.Second})
				return time.Hour, executor.Result{}, nil
			}
			r.submit(1)
			r.pass(time.Second)
			r.offer(Allotment{Slots: slots})
			if r.pass(stallTimeout + 15*time.Second); r.current().Held != wantHeld {
				t.Errorf("with %d slots: %+v", slots, r.current())
			}
		})
	}
}

func TestLongUnitAmongShortOnesIsRestarted(t *testing.T) {
	withRig(t, func(r *rig) {
		r.unit = func(number uint64, _ *executor.Unit) (time.Duration, executor.Result, error) {
			return map[bool]time.Duration{false: time.Millisecond, true: time.Minute}[number == 50], executor.Result{}, nil
		}
		job := r.submit(100, inBundlesOf(100))
		if r.pass(2 * time.Minute); r.counts(job).Accepted != 100 || len(r.starts()) != 101 {
			t.Errorf("%+v after %d starts", r.counts(job), len(r.starts()))
		}
	})
}

func TestFairShareIsByPerson(t *testing.T) {
	withRig(t, func(r *rig) {
		laptop, desktop, bob := r.submitAs("alice", 100), r.submitAs("alice", 100), r.submitAs("bob", 100)
		r.pass(time.Hour)
		if a, b := int(r.counts(laptop).Accepted+r.counts(desktop).Accepted), int(r.counts(bob).Accepted); b < 25 || max(a-b, b-a) > 3 {
			t.Errorf("a person with two logins got %d units, and a person with one got %d", a, b)
		}
	})
}

func TestDownloadsStopOnlyWhenTheyMust(t *testing.T) {
	for name, test := range map[string]struct {
		offer Allotment
		took  time.Duration
	}{"a short visit": {Allotment{}, time.Hour}, "a metered network": {Allotment{Metered: true}, 90 * time.Minute}} {
		withRig(t, func(r *rig) {
			r.fetch = func(ctx context.Context) error {
				select {
				case <-time.After(time.Hour):
					return nil
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			job := r.submit(1, remoteProgram)
			r.pass(30 * time.Minute)
			r.offer(test.offer)
			r.offer(Allotment{Slots: 1})
			r.pass(test.took - 31*time.Minute)
			r.expectIdle("preparing the program of job test")
			early := r.obstaclesOf(job)
			if r.pass(time.Minute); early != (Obstacles{Fetching: true}) || len(r.starts()) != 1 || r.sent()[0].GetPrepared() {
				t.Errorf("%s: obstacles %+v, then %v have started", name, early, r.starts())
			}
		})
	}
}

func TestInstallationIsShownAndCountsAsWork(t *testing.T) {
	withRig(t, func(r *rig) {
		r.prepare = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		job := r.submit(1)
		r.pass(time.Second)
		r.agent.Must(r.call(r.t.Context(), func(time.Time) {
			r.jobs.byID[job.ID].program.loading.preparing.Store(&executor.Program{Packages: make([]executor.Package, 1)})
		}))
		r.expectIdle("installing packages for job test")
		installing := r.obstaclesOf(job)
		r.offer(Allotment{})
		r.locked(func() {
			if installing != (Obstacles{Installing: true}) || !slices.Equal(r.working, []bool{true, false}) {
				t.Errorf("obstacles %+v; working was %v", installing, r.working)
			}
		})
	})
}

func TestInstallationEvictsBlobs(t *testing.T) {
	withRig(t, func(r *rig) {
		dir := r.agent.Dir
		old := r.agent.Put(jobs.JobID{1}, make([]byte, 70))
		dir.SetQuota(100)
		dir.MakeRoom = func(int64) { r.agent.Must(dir.Delete(old.Digest)) }
		r.prepare = func(context.Context) error {
			if dir.Room() < 50 {
				return jobs.Errorf(jobs.Exhausted, "no room")
			}
			return nil
		}
		r.agent.Must(r.Worker.prepare(r.t.Context(), &executor.Program{Packages: []executor.Package{{Blob: jobs.Blob{Size: 10}}}}))
	})
}

func TestUnitFileIsNotHashedForEachUnit(t *testing.T) {
	withRig(t, func(r *rig) {
		job := r.agent.Submit("alice", 10)
		m := *job.Manifest
		job.Manifest, m.Features = &m, []string{"roles"}
		put := func(data []byte, err error) jobs.Blob { r.agent.Must(err); return r.agent.Put(job.ID, data) }
		model := put([]byte("model"), nil)
		table := manifest.Table{Columns: []manifest.Column{{Name: "size", Values: slices.Repeat([]string{"10"}, 10)}}, Inputs: []string{"model${size}"}}
		m.Inputs = put(manifest.EncodeInputs([]manifest.Input{
			{Path: "model10", Role: manifest.RolePerUnit, Blob: model}, {Path: "table", Role: manifest.RoleTable, Blob: put(table.Encode())},
		}))
		staged, err := r.fetchProgram(r.t.Context(), job, time.Now())
		r.agent.Must(err)
		for unit, step := range []struct {
			wait   time.Duration
			hashed bool
		}{{time.Second, true}, {time.Second, false}, {reverifyAfter, true}} {
			before := time.Now()
			time.Sleep(step.wait)
			if _, err = staged.Unit(r.t.Context(), uint64(unit), nil); err != nil || r.agent.Dir.VerifiedAfter(model.Digest, before) != step.hashed {
				t.Errorf("unit %d: expected %+v; error: %v", unit, step, err)
			}
		}
	})
}

// A file may be unreadable for a moment, as while a virus scanner has it open, and be the pool's last copy.
func TestUnreadableBlobIsReadAgain(t *testing.T) {
	withRig(t, func(r *rig) {
		job := r.agent.Submit("alice", 1)
		r.fetch = func(context.Context) error { return jobs.Errorf(jobs.NotFound, "no peer has it") }
		program := job.Manifest.Program
		file, _, err := r.agent.Dir.Open(program.Digest)
		r.agent.Must(errors.Join(err, file.Close()))
		if _, err := file.Read(make([]byte, 1)); err == nil || r.agent.Dir.Vouches(job.ID, program.Digest) {
			t.Fatalf("the file is readable: %v", err)
		}
		_, err = r.fetchBlob(r.t.Context(), job, blobs.Claim{Job: job.ID, Kind: blobs.Cached}, program)
		r.agent.Must(err)
	})
}

func TestUnconfirmedLeaseAfterASuspend(t *testing.T) {
	for silent, wantRunning := range map[bool]int{false: 1, true: 0} {
		withRig(t, func(r *rig) {
			job := r.submit(10, inBundlesOf(10))
			r.pass(6*time.Minute + time.Second)
			r.locked(func() { r.silent = silent })
			r.agent.Must(r.call(r.t.Context(), func(now time.Time) { r.condition.lastStep = now.Add(-8 * time.Hour) }))
			if r.pass(25 * time.Second); len(r.current().Running) != wantRunning || silent && r.counts(job).Accepted != 6 {
				t.Errorf("silent steward: %v; %+v; %+v", silent, r.current(), r.counts(job))
			}
		})
	}
}

func TestIdleReasons(t *testing.T) {
	for want, set := range map[string]func(*rig){
		"the agent leaves the grid":                           func(r *rig) { r.agent.Must(r.SetLeaving(r.t.Context(), true)) },
		"the blobs kept here leave no room for outcomes":      func(r *rig) { r.agent.Dir.SetQuota(1 << 20) },
		"no steward of job test answers: no route":            func(r *rig) { r.silent = true },
		"no unit of job test is available for this PC now (5": func(r *rig) { r.withhold = true },
		"memory: a unit of job test may have 64 MiB":          func(r *rig) { r.offer(Allotment{Slots: 1, Memory: 1 << 20}) },
		"job test is refused here: not alice": func(r *rig) {
			r.offer(Allotment{Slots: 1, Takes: func(*manifest.Manifest) error { return errors.New("not alice") }})
		},
	} {
		withRig(t, func(r *rig) {
			set(r)
			r.submit(5)
			r.pass(time.Minute)
			r.expectIdle(want)
		})
	}
}

func TestAvoidedAgentRunsNothing(t *testing.T) {
	withRig(t, func(r *rig) {
		avoiding := func(id jobs.AgentID) func(*manifest.Manifest) {
			return func(m *manifest.Manifest) { *m = *m.CheckOf(jobs.JobID{1}, []uint64{0}, []jobs.AgentID{id}) }
		}
		r.submit(1, avoiding(r.agent.Self.ID()))
		r.pass(5 * time.Minute)
		r.expectIdle("job test is refused here: it checks results")
		r.submit(1, avoiding(jobs.AgentID{1}))
		r.pass(5 * time.Minute)
		if started := r.starts(); len(started) != 1 {
			t.Errorf("started %v, expected only the unit of the job that avoids another agent", started)
		}
	})
}

func TestStatusOfAWorkerThatDoesNotRun(t *testing.T) {
	withRig(t, func(r *rig) {
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
		defer cancel()
		if _, err := New(r.o).Status(ctx); jobs.KindOf(err) != jobs.Unavailable {
			t.Errorf("got %v", err)
		}
	})
}

func TestCrashNamesInputs(t *testing.T) {
	many, long := slices.Repeat([]executor.File{{Path: "data/ä.csv"}}, 10_000), strings.Repeat("ä", jobs.MaxFailureText/2)
	for name, test := range map[string]struct {
		kind   jobs.FailureKind
		text   string
		inputs []executor.File
		want   string
	}{
		"two":            {jobs.FailureCrash, "killed", []executor.File{{Path: "a.csv"}, {Path: "b/c.txt"}}, "killed\nits inputs: a.csv, b/c.txt"},
		"none":           {jobs.FailureCrash, "killed", nil, "killed\nits inputs: none"},
		"no crash":       {jobs.FailureTrap, "unreachable", many, "unreachable"},
		"both too large": {jobs.FailureCrash, long, many, " … of 10000"},
	} {
		got := withInputNames(jobs.Failure{Kind: test.kind, Text: test.text}, &executor.Program{Inputs: test.inputs})
		if !strings.HasSuffix(got.Text, test.want) || len(got.Text) > jobs.MaxFailureText || strings.ToValidUTF8(got.Text, "") != got.Text {
			t.Errorf("%s: %d bytes, ending in %q", name, len(got.Text), got.Text[max(0, len(got.Text)-60):])
		}
	}
}
