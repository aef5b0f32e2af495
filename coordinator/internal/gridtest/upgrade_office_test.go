package gridtest_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/release"
	"idlegrid/agent/release/releasetest"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	oldVersion, newVersion, brokenVersion = "1.0.0", "1.0.1", "1.0.2"
	smallPackage                          = 100 << 10
	// updaterEvery is the slowest trigger, the scheduled task on Windows.
	updaterEvery = time.Minute
	// installTime is how long a package manager keeps the agent stopped.
	installTime = 20 * time.Second
)

// upgradeOffice is a grid whose machines run the real updater. The agent of brokenVersion does not start.
type upgradeOffice struct {
	*nightOffice
	key      releasetest.Key
	operator *gridtest.User
	systems  map[*gridtest.Machine]*releasetest.Machine
	// scripts are the steps of the package managers. The test's goroutine runs them, because only it may start and stop machines.
	scripts  chan func()
	ctx      context.Context
	updaters sync.WaitGroup
	// beforeStart, if set, may change a machine before a package manager starts its agent.
	beforeStart func(*gridtest.Machine)
}

func runUpgrade(t *testing.T, f func(*testing.T, *upgradeOffice)) {
	t.Helper()
	runNight(t, func(t *testing.T, night *nightOffice) {
		ctx, cancel := context.WithCancel(t.Context())
		o := &upgradeOffice{
			nightOffice: night, key: releasetest.NewKey(t), operator: night.NewUser(peer.Operator, "it"),
			systems: map[*gridtest.Machine]*releasetest.Machine{}, scripts: make(chan func(), 1000), ctx: ctx,
		}
		defer o.updaters.Wait()
		defer cancel()
		f(t, o)
	})
}

// install gives a machine that is off the package of its Version, or else of oldVersion, with the office's key.
func (o *upgradeOffice) install(m *gridtest.Machine) {
	m.Version = cmp.Or(m.Version, oldVersion)
	system := releasetest.NewMachine(o.T, m.Version, o.key)
	o.systems[m], m.Updater = system, system.Installation
	system.Restart = func(ctx context.Context, version string) error {
		if err := o.runScript(ctx, m.Stop); err != nil {
			return err
		}
		time.Sleep(installTime)
		return o.runScript(ctx, func() {
			if m.Version = version; o.beforeStart != nil {
				o.beforeStart(m)
			}
			if version != brokenVersion {
				m.Start()
			}
		})
	}
	state, power := m.State, m.Power
	o.updaters.Go(func() {
		for o.ctx.Err() == nil {
			if !power.Asleep() {
				if err := system.RunUpdater(o.ctx, state); err != nil && !errors.Is(err, context.Canceled) {
					o.T.Errorf("updater: %v", err)
				}
			}
			select {
			case <-o.ctx.Done():
			case <-time.After(updaterEvery):
			}
		}
	})
}

func (o *upgradeOffice) runScript(ctx context.Context, script func()) error {
	done := make(chan struct{})
	o.scripts <- func() {
		defer close(done)
		script()
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// addAwake adds office PCs that never sleep, and whose owners are away.
func (o *upgradeOffice) addAwake(count int) (added []*gridtest.Machine) {
	for range count {
		m := o.Add(peer.Office)
		m.Owner = &gridtest.Owner{}
		o.install(m)
		m.Start()
		added = append(added, m)
	}
	o.AwaitPool(len(o.On()))
	return added
}

// pass lets time pass, and the package managers work, until a condition holds. It reports whether that happened in time.
func (o *upgradeOffice) pass(d time.Duration, until func() bool) bool {
	for began := time.Now(); !until(); time.Sleep(time.Second) {
		if time.Since(began) > d {
			return false
		}
		for len(o.scripts) > 0 {
			(<-o.scripts)()
		}
	}
	return true
}

func (o *upgradeOffice) wait(d time.Duration) { o.pass(d, func() bool { return false }) }

func (o *upgradeOffice) await(within time.Duration, what string, ok func() bool) time.Duration {
	o.T.Helper()
	began := time.Now()
	if !o.pass(within, ok) {
		o.T.Fatalf("not within %s: %s; the status is %s", within, what, summarize(o.status()))
	}
	return time.Since(began)
}

// awaitStatus waits until the summary of the status has all the texts.
func (o *upgradeOffice) awaitStatus(within time.Duration, texts ...string) time.Duration {
	o.T.Helper()
	var next time.Time
	return o.await(within, fmt.Sprintf("the status has %q", texts), func() bool {
		if time.Now().Before(next) {
			return false
		}
		next = time.Now().Add(10 * time.Second)
		summary := summarize(o.status())
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(summary, text) })
	})
}

// summarize returns a text such as "halted (reason); 1 failed (message); 9 waiting ();".
func summarize(status *gridv1.UpgradeStatus) string {
	counts := map[string]int{}
	for _, m := range status.GetMachines() {
		counts[fmt.Sprintf("%s (%s)", m.GetState(), m.GetMessage())]++
	}
	var groups []string
	for group, n := range counts {
		groups = append(groups, fmt.Sprintf(" %d %s;", n, group))
	}
	slices.Sort(groups)
	return fmt.Sprintf("%s (%s);%s", status.GetState(), status.GetReason(), strings.Join(groups, ""))
}

func (o *upgradeOffice) coordinator(as *gridtest.User) blobs.Peer {
	o.T.Helper()
	conn, err := as.Conn(o.Coordinator)
	o.must(err)
	return blobs.Peer{Conn: conn, ID: o.Coordinator.Node().ID()}
}

func (o *upgradeOffice) must(err error) {
	o.T.Helper()
	if err != nil {
		o.T.Fatal(err)
	}
}

func (o *upgradeOffice) client() gridv1.UpgradesClient {
	return gridv1.NewUpgradesClient(o.coordinator(o.operator).Conn)
}

func (o *upgradeOffice) status() *gridv1.UpgradeStatus {
	o.T.Helper()
	status, err := o.client().Status(o.ctx, &gridv1.UpgradeRequest{})
	o.must(err)
	return status
}

// start signs a release with the office's key, and starts it.
func (o *upgradeOffice) start(r releasetest.Release) {
	o.T.Helper()
	o.startSigned(r, r.Sign(o.T, o.key))
}

func (o *upgradeOffice) startSigned(r releasetest.Release, signed release.Signed) {
	o.T.Helper()
	req := &gridv1.StartUpgradeRequest{Release: &gridv1.SignedRelease{List: signed.List, Signatures: signed.Signatures}}
	reply, err := o.client().Start(o.ctx, req)
	o.must(err)
	if len(reply.GetMissing()) > 0 {
		for p, data := range r.Content {
			_, err := new(blobs.Client).Send(o.ctx, o.coordinator(o.operator), peer.UpgradeJob(), jobs.Blob{Digest: p.Digest(), Size: p.Size}, bytes.NewReader(data))
			o.must(err)
		}
		reply, err = o.client().Start(o.ctx, req)
		o.must(err)
	}
	if reply.GetStatus().GetVersion() != r.Version {
		o.T.Fatalf("the release has not started: %v", reply)
	}
}

// reached returns on how many machines the package manager has run.
func (o *upgradeOffice) reached() (count int) {
	for _, system := range o.systems {
		if system.Installed() != "" {
			count++
		}
	}
	return count
}

// packagesOn returns how many packages a running machine stores.
func packagesOn(m *gridtest.Machine) (count int) {
	for _, kept := range m.Node().Blobs.List() {
		if slices.Contains(kept.Jobs(), peer.UpgradeJob()) {
			count++
		}
	}
	return count
}

// packageDownloads returns how many blobs the coordinator was asked for. It needs RestartWithMetrics.
func (o *upgradeOffice) packageDownloads() (count int) {
	for series, value := range o.Scrape() {
		if strings.Contains(series, "Blobs/Get") {
			count += int(value)
		}
	}
	return count
}
