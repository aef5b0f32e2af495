// Package upgrade is the agent's unprivileged part of upgrades through the grid. It downloads the packages of the release that the
// coordinator offers, waits for a good moment and for its turn, and hands the release to package updater. After the installation,
// the new agent runs this package again to declare whether it is healthy.
//
// Nothing here protects the machine: the updater verifies everything again. This package verifies a release only to avoid a useless
// download and to report a refusal early.
//
// # The moment of the installation
//
// harvest.UpgradeTerms decide whether the owner's state allows a download or an installation. A download that was not allowed continues
// at the next check-in, within 15 minutes (peer.CheckInEvery), because a prompt one would show when the owner pauses the agent. A machine
// that needs an upgrade checks every five minutes (preflightEvery) for a hold and for 256 MiB of free space (updater.SpaceToPrepare).
//
// When its turn comes, the machine starts no units for up to ten minutes, so that the running ones end (peer.UpgradePrepareTime). If they
// do not, it gives the turn up, and tries again an hour later (turnBackoff). After a day of that, it asks the units for a checkpoint and
// stops them (maxWaitForUnits).
//
// # Health
//
// A new agent is healthy if it has run for 30 s (probation), has reached the coordinator, and fails no self-test that its predecessor
// passed. If the release is installed by hand after a failed upgrade, the agent repeats those self-tests every five minutes (retestEvery),
// and reports the failure until they pass.
package upgrade

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"idlegrid/agent/internal/updater"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/release"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// idlePoll is how often the pinned keys and the owner are checked, and busyPoll the same during a turn or an installation.
	idlePoll = 10 * time.Second
	busyPoll = time.Second
	// A check-in that has failed is retried after minCheckInRetry, and then twice as late each time.
	minCheckInRetry = 5 * time.Second
	maxCheckInRetry = 5 * time.Minute
)

// Machine is the rest of the agent.
type Machine interface {
	// CheckIn checks in with the coordinator now, by way of Client.Report.
	CheckIn(ctx context.Context) error
	// Fetch stores a blob from the first source that has it.
	Fetch(ctx context.Context, claim blobs.Claim, b jobs.Blob, sources []jobs.AgentID) error
	Conditions(ctx context.Context) (Conditions, error)
	// SetActivity must not block.
	SetActivity(Activity)
	// SaveCheckpoints asks the running units for a checkpoint, and waits for a limited time.
	SaveCheckpoints(ctx context.Context) error
	// FailingSelfTests returns the names of the self-tests that fail.
	FailingSelfTests(ctx context.Context) []string
}

// Conditions describe the owner and the work.
type Conditions struct {
	MayDownload bool
	MayInstall  bool
	Running     int  // units
	Woken       bool // the grid has woken the PC
}

// Activity is what an upgrade requires of the agent.
type Activity int

// The activities.
const (
	Idle       Activity = iota
	Preparing           // no unit may start
	Installing          // the PC must also stay awake
)

// Options are the dependencies of a Client.
type Options struct {
	State   string // the agent's state folder
	Updater updater.Installation
	Version string // of this agent
	Blobs   blobs.Store
	Machine Machine
	Log     *slog.Logger
}

// Client takes part in upgrades.
type Client struct {
	o        Options
	inbox    inbox
	started  time.Time
	answered chan struct{} // wakes Run

	mu     sync.Mutex // guards the fields below
	view   view       // for the next check-in
	answer answer

	// The goroutine of Run owns the remaining fields.
	progress     progress
	preflight    preflight
	download     download
	turn         turn
	installation installation
	seenAnswers  int
	cleaned      bool // of packages, since the last offer
	checkInRetry time.Duration
	checkInAt    time.Time
	warning      string
}

// view is this machine's part of a check-in.
type view struct {
	keys     []string
	rollout  uint64
	state    gridv1.UpgradeState
	message  string
	stored   []jobs.Digest
	wanted   jobs.Digest
	failures int // of the wanted download
	turn     gridv1.UpgradeTurn
}

func (v view) equal(o view) bool {
	return slices.Equal(v.keys, o.keys) && slices.Equal(v.stored, o.stored) && v.rollout == o.rollout && v.state == o.state &&
		v.message == o.message && v.wanted == o.wanted && v.failures == o.failures && v.turn == o.turn
}

// answer is the coordinator's last answer.
type answer struct {
	count int // of all answers so far
	to    view
	offer *gridv1.UpgradeOffer // nil: none
}

// New reads the progress of an upgrade that an earlier agent has begun.
func New(o Options) *Client {
	c := &Client{o: o, inbox: inbox(o.State), started: time.Now(), answered: make(chan struct{}, 1)}
	c.installation.leftovers = true
	var err error
	if c.progress, err = c.inbox.loadProgress(); err != nil {
		o.Log.Warn("cannot read the progress of the last upgrade", "err", err)
	}
	c.view = c.observe(nil).view
	c.answer.to = c.view // The agent's first check-in is due anyway.
	o.Machine.SetActivity(c.activity())
	return c
}

// Restarted reports whether the updater has started this agent, and whether the grid had woken the PC before. After a rollback that is
// unknown, because the owner may have come while no agent ran. Call it before Run.
func (c *Client) Restarted() (restarted, woken bool) {
	restarted = c.installation.active() && !c.installation.status.Interrupted
	return restarted, restarted && c.progress.Woken && c.installation.status.Phase != updater.Restoring
}

// Report returns this machine's part of a check-in, and a function that takes the coordinator's answer to it. Check-ins must not
// overlap.
func (c *Client) Report() (*gridv1.UpgradeReport, *gridv1.UpgradeNeeds, func(*gridv1.UpgradeOffer)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := c.view
	report := &gridv1.UpgradeReport{
		Platform: c.o.Updater.Platform, Keys: v.keys, Rollout: v.rollout, State: v.state, Message: strings.ToValidUTF8(v.message, "?"),
	}
	needs := &gridv1.UpgradeNeeds{Turn: v.turn, DownloadFailed: v.failures > c.answer.to.failures}
	needs.Stored = jobs.IDsToProto(v.stored)
	if !v.wanted.IsZero() {
		needs.Wanted = v.wanted[:]
	}
	return report, needs, func(offer *gridv1.UpgradeOffer) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.answer = answer{count: c.answer.count + 1, to: v, offer: offer}
		c.wake()
	}
}

func (c *Client) wake() {
	await.Wake(c.answered)
}

// Run works until ctx ends. It then withdraws a request that the updater has not taken yet.
func (c *Client) Run(ctx context.Context) {
	for ctx.Err() == nil {
		err := c.step(ctx)
		if ctx.Err() == nil {
			c.logOnce(err)
		}
		c.o.Machine.SetActivity(c.activity())
		poll := idlePoll
		if c.activity() != Idle {
			poll = busyPoll
		}
		select {
		case <-ctx.Done():
		case <-c.answered:
		case <-time.After(poll):
		}
	}
	c.download.stop()
	c.o.Machine.SetActivity(Idle)
	if c.turn.wanted == installTurn {
		c.logOnce(c.inbox.remove(updater.RequestFile))
	}
}

func (c *Client) logOnce(err error) {
	if err == nil {
		c.warning = ""
	} else if err.Error() != c.warning {
		c.warning = err.Error()
		c.o.Log.Warn("the upgrade cannot proceed", "err", err)
	}
}

func (c *Client) activity() Activity {
	switch {
	case c.installation.holdsMachine() || c.turn.granted == installTurn:
		return Installing
	case c.turn.granted == prepareTurn:
		return Preparing
	}
	return Idle
}

// step acts on the coordinator's last answer, and checks in if this machine's view has changed.
func (c *Client) step(ctx context.Context) error {
	c.mu.Lock()
	a, upToDate := c.answer, c.view.equal(c.answer.to)
	c.mu.Unlock()
	fresh := a.count != c.seenAnswers
	if fresh {
		c.seenAnswers, c.checkInRetry, c.checkInAt = a.count, 0, time.Time{}
	}

	var err error
	if a.count > 0 {
		err = errors.Join(c.clearRepairedFailure(ctx, a.to.state), c.follow(a))
	}
	s := c.observe(a.offer)
	c.applyPreflight(ctx, &s)
	var offer *gridv1.UpgradeOffer // nil unless its sources and turn are the answer to the current view
	if upToDate && c.checkInRetry == 0 && a.to.rollout == a.offer.GetRollout() {
		offer = a.offer
	}
	err = errors.Join(err, c.judgeHealth(ctx, a.count > 0), c.keepPackages(&s, a), c.advanceDownload(ctx, &s, offer, fresh), c.advanceTurn(ctx, &s, offer))

	c.mu.Lock()
	c.view = s.view
	changed := !s.view.equal(c.answer.to)
	c.mu.Unlock()
	if changed || c.checkInRetry > 0 {
		err = errors.Join(err, c.checkIn(ctx))
	}
	return err
}

// checkIn gives up the turn if it gets no answer, because the coordinator may have granted the turn to another machine.
func (c *Client) checkIn(ctx context.Context) error {
	if time.Now().Before(c.checkInAt) {
		return nil
	}
	err := c.o.Machine.CheckIn(ctx)
	c.mu.Lock()
	answered := c.answer.count != c.seenAnswers
	if !answered {
		c.view.turn = noTurn
	}
	c.mu.Unlock()
	if answered {
		return err
	}
	c.o.Log.Debug("cannot report the state of the upgrade", "err", err)
	c.checkInRetry = backoff.Doubling{First: minCheckInRetry, Max: maxCheckInRetry}.Next(c.checkInRetry)
	c.checkInAt = time.Now().Add(c.checkInRetry)
	return c.endTurn()
}

// follow switches to the rollout of an answer, or to none. It waits until the updater has finished, and the coordinator has the outcome.
func (c *Client) follow(a answer) error {
	offer := a.offer
	if offer.GetRollout() == c.progress.Rollout {
		return nil
	}
	if err := c.endTurn(); err != nil {
		return err
	}
	if err := c.observeInstallation(); err == nil { // observe reports the error.
		if state, _ := c.outcome(); c.installation.active() || state != gridv1.UpgradeState_UPGRADE_STATE_UNSPECIFIED && state != a.to.state {
			return nil
		}
	}
	c.download.stop()
	// The request stays, because the updater may have read it just before it was withdrawn.
	c.progress = progress{Rollout: offer.GetRollout(), Request: c.progress.Request, RequestRollout: c.progress.RequestRollout, Failing: c.progress.Failing}
	c.preflight, c.download, c.turn, c.cleaned = preflight{}, download{}, turn{}, false
	return c.inbox.saveProgress(c.progress)
}

// situation is the result of one observation.
type situation struct {
	view    view
	signed  release.Signed
	release release.Release // zero unless it is verified
	// needed are the packages that the updater must be given. They are set only in the state waiting.
	needed []release.Package
	ready  bool // all needed packages are stored
}

// observe reads the updater's files, and compares them with an offer, which may be nil.
func (c *Client) observe(offer *gridv1.UpgradeOffer) (s situation) {
	keys, keysErr := c.o.Updater.Folder.Keys()
	statusErr := c.observeInstallation()
	s.view = view{keys: keys.IDs(), rollout: c.progress.Rollout}
	var plan release.Plan
	var refusal error
	offered := offer != nil && offer.GetRollout() == c.progress.Rollout
	kept := c.installation.status.KeptPackage(keys)
	if offered {
		s.signed = release.Signed{List: offer.GetRelease().GetList(), Signatures: offer.GetRelease().GetSignatures()}
		s.release, plan, refusal = updater.Verify(s.signed, keys, c.o.Updater.Platform, c.o.Version, kept)
	}
	state, message := c.outcome()
	switch err := errors.Join(keysErr, statusErr); {
	case err != nil:
		state, message = gridv1.UpgradeState_UPGRADE_STATE_REFUSED, err.Error()
	case state != gridv1.UpgradeState_UPGRADE_STATE_UNSPECIFIED || !offered || s.release.Version == c.o.Version:
	case refusal != nil:
		state, message = gridv1.UpgradeState_UPGRADE_STATE_REFUSED, refusal.Error()
	default:
		state = gridv1.UpgradeState_UPGRADE_STATE_WAITING
		s.needed = slices.DeleteFunc([]release.Package{plan.Target, plan.Fallback}, func(p release.Package) bool { return p == kept })
	}
	s.view.state, s.view.message = state, message
	return s
}
