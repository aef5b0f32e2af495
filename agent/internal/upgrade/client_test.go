package upgrade

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/internal/updater"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/agent/release/releasetest"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// bench is an agent of version 1.0.0, and a coordinator that grants everything.
type bench struct {
	t       *testing.T
	system  *releasetest.Machine
	release releasetest.Release
	signed  *gridv1.SignedRelease
	state   string
	store   *blobs.Dir
	client  *Client

	mu         sync.Mutex // guards the fields below
	conditions Conditions
	failing    []string // self-tests
	activity   Activity
	report     *gridv1.UpgradeReport
	needs      *gridv1.UpgradeNeeds
	offline    bool
	denies     bool // the turn to install
	hangs      bool // a download
	fetchErr   error
	counts     map[string]int
}

func run(t *testing.T, prepare func(*bench), f func(*bench)) {
	synctest.Test(t, func(t *testing.T) {
		key := releasetest.NewKey(t)
		b := &bench{
			t: t, system: releasetest.NewMachine(t, "1.0.0", key), release: releasetest.New(100, "1.0.1", "1.0.0"), state: t.TempDir(),
			store: blobstest.NewStore(t, 0), conditions: Conditions{MayDownload: true, MayInstall: true}, counts: map[string]int{},
		}
		signed := b.release.Sign(t, key)
		b.signed = &gridv1.SignedRelease{List: signed.List, Signatures: signed.Signatures}
		prepare(b)
		b.client = New(Options{State: b.state, Updater: b.system.Installation, Version: "1.0.0", Blobs: b.store, Machine: b, Log: slog.New(slog.DiscardHandler)})
		if err := b.CheckIn(t.Context()); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { b.client.Run(ctx) })
		defer func() {
			cancel()
			if running.Wait(); b.isRequested() {
				t.Error("the request outlives the agent")
			}
		}()
		f(b)
	})
}

func (b *bench) locked(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

func (b *bench) CheckIn(context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.counts["check-ins"]++; b.offline {
		return errors.New("offline")
	}
	report, needs, answer := b.client.Report()
	if b.report, b.needs = report, needs; needs.GetDownloadFailed() {
		b.counts["reported failures"]++
	}
	offer := &gridv1.UpgradeOffer{Rollout: 7, Release: b.signed, Open: true, Turn: needs.GetTurn()}
	if b.denies && needs.GetTurn() == installTurn {
		offer.Turn = noTurn
	}
	if len(needs.GetWanted()) > 0 {
		offer.Sources = [][]byte{needs.GetWanted()}
	}
	answer(offer)
	return nil
}

func (b *bench) Fetch(ctx context.Context, claim blobs.Claim, blob jobs.Blob, _ []jobs.AgentID) error {
	if b.hangs {
		<-ctx.Done()
		b.locked(func() { b.counts["cancelled fetches"]++ })
		return ctx.Err()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.counts["fetches"]++
	for p, data := range b.release.Content {
		if blobOf(p) == blob && b.fetchErr == nil {
			return b.store.Put(claim, blob, bytes.NewReader(data))
		}
	}
	return b.fetchErr
}

func (b *bench) Conditions(context.Context) (c Conditions, _ error) {
	b.locked(func() { c = b.conditions })
	return c, nil
}

func (b *bench) SetActivity(a Activity) { b.locked(func() { b.activity = a }) }

func (b *bench) FailingSelfTests(context.Context) (names []string) {
	b.locked(func() { names = slices.Clone(b.failing) })
	return names
}

func (b *bench) SaveCheckpoints(context.Context) error {
	b.locked(func() { b.counts["checkpoints"]++ })
	return nil
}

func (b *bench) isRequested() bool {
	_, err := os.Stat(filepath.Join(b.state, updater.Inbox, updater.RequestFile))
	return err == nil
}

// after lets time pass, and checks the activity and the reported message.
func (b *bench) after(d time.Duration, activity Activity, message string) {
	b.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.activity != activity || b.isRequested() != (activity == Installing) || !strings.Contains(b.report.GetMessage(), message) {
		b.t.Fatalf("the activity is %d, want %d; requested: %t; the report is %v", b.activity, activity, b.isRequested(), b.report)
	}
}

func (b *bench) count(name string) (n int) {
	b.locked(func() { n = b.counts[name] })
	return n
}

func (b *bench) expectCount(name string, want int) {
	b.t.Helper()
	if got := b.count(name); got != want {
		b.t.Errorf("%d %s, want %d", got, name, want)
	}
}

// wantsPackage reports whether the last check-in asked for a source.
func (b *bench) wantsPackage() (wants bool) {
	b.locked(func() {
		wants = b.needs.GetWanted() != nil || b.report.GetState() != gridv1.UpgradeState_UPGRADE_STATE_WAITING
	})
	return wants
}

func TestUpdaterThatDoesNotStart(t *testing.T) {
	run(t, func(*bench) {}, func(b *bench) {
		b.after(time.Minute, Installing, "")
		b.after(pickupTimeout, Idle, "the updater did not start")
		b.after(turnBackoff, Installing, "")
	})
}

func TestBusyPackageManagerPostpones(t *testing.T) {
	run(t, func(*bench) {}, func(b *bench) {
		b.after(time.Minute, Installing, "")
		b.system.Restart = func(context.Context, string) error { return updater.ErrBusy }
		if err := b.system.RunUpdater(b.t.Context(), b.state); err != nil {
			b.t.Fatal(err)
		}
		b.after(time.Minute, Idle, "another installation is in progress")
		b.after(turnBackoff, Installing, "")
	})
}

func TestObstacleCostsNoDownloadAndNoTurn(t *testing.T) {
	run(t, func(b *bench) {
		b.conditions.Running = 1
		b.system.SetObstacle("held", nil)
	}, func(b *bench) {
		b.after(time.Second, Idle, "held")
		b.locked(func() { b.counts["check-ins"] = 0 })
		b.after(2*turnBackoff, Idle, "held")
		b.expectCount("check-ins", 0)
		b.expectCount("fetches", 0)
		b.system.SetObstacle("", nil)
		b.after(preflightEvery+time.Minute, Preparing, "")
		b.system.SetObstacle("no space", nil)
		b.after(preflightEvery, Idle, "no space")
	})
}

func TestPostponementEndsWithItsObstacle(t *testing.T) {
	run(t, func(*bench) {}, func(b *bench) {
		b.after(time.Minute, Installing, "")
		b.system.SetObstacle("held", nil)
		if err := b.system.RunUpdater(b.t.Context(), b.state); err != nil {
			b.t.Fatal(err)
		}
		b.after(preflightEvery, Idle, "held")
		b.system.SetObstacle("", nil)
		b.after(preflightEvery, Installing, "")
	})
}

func TestOnlyAHealthyAgentOfTheReleaseClearsAFailure(t *testing.T) {
	for _, c := range []struct {
		target, failing string
		cleared         bool
	}{{"1.0.0", "", true}, {"1.0.0", "policy", true}, {"1.0.0", "sandbox", false}, {"1.0.1", "", false}} {
		run(t, func(b *bench) {
			b.failing, b.conditions = strings.Fields(c.failing), Conditions{}
			status := `{"request": 5, "phase": "failed", "message": "broken", "plan": {"target": {"version": "` + c.target + `"}}}`
			if err := errors.Join(os.WriteFile(filepath.Join(string(b.system.Folder), "status.json"), []byte(status), 0o600),
				inbox(b.state).saveProgress(progress{Rollout: 7, Request: 5, RequestRollout: 7, Failing: []string{"policy"}})); err != nil {
				b.t.Fatal(err)
			}
		}, func(b *bench) {
			b.after(time.Second, Idle, "broken")
			b.after(time.Minute, Idle, "")
			stored, err := inbox(b.state).loadProgress()
			report, _, _ := b.client.Report()
			if err != nil || (report.GetState() != gridv1.UpgradeState_UPGRADE_STATE_FAILED) != c.cleared || (stored.Request == 0) != c.cleared {
				b.t.Errorf("%+v: reported %v, and stored %+v, %v", c, report, stored, err)
			}
			b.locked(func() { b.failing = nil })
			b.after(retestEvery+time.Minute, Idle, "")
			if report, _, _ = b.client.Report(); (report.GetState() != gridv1.UpgradeState_UPGRADE_STATE_FAILED) != (c.target == "1.0.0") {
				b.t.Errorf("%+v: reported %v after the self-tests had recovered", c, report)
			}
		})
	}
}

func TestUpdaterDecidesIfTheAgentCannotCheck(t *testing.T) {
	run(t, func(b *bench) { b.system.SetObstacle("", os.ErrPermission) }, func(b *bench) {
		b.after(time.Minute, Installing, "")
	})
}

func TestAgentWorksAgainIfTheUpdaterWasKilled(t *testing.T) {
	run(t, func(*bench) {}, func(b *bench) {
		b.after(time.Minute, Installing, "")
		ctx, kill := context.WithCancel(b.t.Context())
		b.system.Restart = func(context.Context, string) error { kill(); return nil }
		if err := b.system.RunUpdater(ctx, b.state); !errors.Is(err, context.Canceled) {
			b.t.Fatal(err)
		}
		b.after(maxInstallation+time.Minute, Idle, "")
	})
}

func TestRunningUnitsDelayAnUpgradeForADay(t *testing.T) {
	run(t, func(b *bench) { b.conditions.Running = 1 }, func(b *bench) {
		b.after(9*time.Minute, Preparing, "")
		b.after(2*time.Minute, Idle, "")
		if p, err := inbox(b.state).loadProgress(); err != nil || time.Since(p.DelayedSince) > time.Minute {
			b.t.Errorf("the delay is not stored: %+v, %v", p, err)
		}
	})
	run(t, func(b *bench) {
		b.conditions.Running = 1
		if err := inbox(b.state).saveProgress(progress{Rollout: 7, DelayedSince: time.Now().Add(time.Hour - maxWaitForUnits)}); err != nil {
			b.t.Fatal(err)
		}
	}, func(b *bench) {
		b.after(11*time.Minute, Idle, "")
		b.after(turnBackoff, Preparing, "")
		b.after(10*time.Minute, Installing, "")
		b.expectCount("checkpoints", 1)
	})
}

func TestTurnEndsWithoutTheCoordinator(t *testing.T) {
	run(t, func(b *bench) { b.conditions.Running = 1 }, func(b *bench) {
		b.after(time.Minute, Preparing, "")
		b.locked(func() { b.offline, b.conditions.Running, b.counts["check-ins"] = true, 0, 0 })
		if b.after(time.Hour, Idle, ""); b.count("check-ins") > 20 {
			b.t.Errorf("%d check-ins", b.count("check-ins"))
		}
	})
}

func TestFailedDownloadsBackOff(t *testing.T) {
	run(t, func(b *bench) { b.fetchErr = errors.New("disk full") }, func(b *bench) {
		if b.after(10*time.Minute, Idle, "cannot download gridagent_1.0.1_amd64.deb: disk full"); b.wantsPackage() {
			b.t.Error("the machine still occupies a source")
		}
		b.expectCount("fetches", maxDownloadFailures)
		b.expectCount("reported failures", maxDownloadFailures-1)
		b.locked(func() { b.fetchErr = nil })
		b.after(downloadBackoff-7*time.Minute, Installing, "")
	})
}

// A prompt check-in would show the coordinator when the owner acts.
func TestOwnerCausesNoCheckInWhileTheMachineWaits(t *testing.T) {
	run(t, func(b *bench) { b.conditions = Conditions{} }, func(b *bench) {
		b.after(time.Minute, Idle, "")
		b.locked(func() { b.conditions.MayDownload, b.counts["check-ins"] = true, 0 })
		b.after(time.Hour, Idle, "")
		b.expectCount("check-ins", 0)
		b.expectCount("fetches", 0)
	})
}

func TestPauseStopsADownloadWithoutACheckIn(t *testing.T) {
	run(t, func(b *bench) { b.hangs = true }, func(b *bench) {
		b.after(time.Minute, Idle, "")
		b.locked(func() { b.conditions, b.counts["check-ins"] = Conditions{}, 0 })
		b.after(10*time.Minute, Idle, "")
		b.expectCount("cancelled fetches", 1)
		b.expectCount("check-ins", 0)
		if err := b.CheckIn(b.t.Context()); err != nil {
			b.t.Fatal(err)
		}
		if b.after(time.Second, Idle, ""); b.wantsPackage() {
			b.t.Error("the machine still occupies a source")
		}
	})
}

func TestDeniedTurnIsNotAskedForAtOnce(t *testing.T) {
	run(t, func(b *bench) { b.denies = true }, func(b *bench) {
		if b.after(10*time.Minute+5*time.Second, Idle, ""); b.count("check-ins") > 70 {
			b.t.Errorf("%d check-ins", b.count("check-ins"))
		}
	})
}
