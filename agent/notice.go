package agent

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/internal/harvest"
	"idlegrid/agent/internal/wake"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/node"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

const (
	// noticeTimeout bounds the sending of a notice, and the hand-over of reports, when the PC is about to leave the pool.
	noticeTimeout = 1500 * time.Millisecond
	// refreshEvery is how often an awake PC reads its adapter, its turn and the state of its jobs.
	refreshEvery = time.Minute
)

// sleepers is the steward's access to the node's notices and waker.
type sleepers struct{ node *node.Node }

func (s sleepers) Refresh()                                  { s.node.RefreshNotices() }
func (s sleepers) Progress(shard jobs.ShardID) wake.Progress { return s.node.Notices.Progress(shard) }

func (s sleepers) CanWake(job jobs.JobID, m *manifest.Manifest) bool {
	return s.node.Notices.AnyWakeKey() && s.node.Waker.CanWake(job, m)
}

func (s sleepers) Wake(need wake.Need) {
	if s.node.Notices.AnyWakeKey() {
		s.node.Waker.Wake(need)
		s.node.RefreshNotices() // More PCs may have gone to sleep since the last sync.
	}
}

// behind reports whether jobs may have ended, or units may have finished, without this agent's knowledge.
func (a *Agent) behind() bool { return a.node.Behind() || a.node.Notices.Outdated.Load() }

// readiness is what a PC keeps prepared, so that it can be woken even if it gets no warning before it sleeps.
type readiness struct {
	refreshedAt  time.Time
	enabled      bool   // as of the last refresh
	address      string // to which adapter belongs
	adapter      Adapter
	turn         wake.Turn
	availability *wake.Availability // as of the last refresh
	isLast       bool               // no other agent is awake, so this one knows all that was done

	timer       time.Time // when it is due; zero: none is set
	cancelTimer func() error
	lastTimer   time.Time // the last one that woke the PC
}

// setAddress forgets the adapter of a former address, and makes a new notice due. A notice whose address is outside its subnet
// would be invalid.
func (r *readiness) setAddress(address string) {
	if address != r.address {
		r.address, r.adapter, r.refreshedAt = address, Adapter{}, time.Time{}
	}
}

// wakeTerms returns the terms for waking this machine and keeping it awake. Only an office PC in service may be woken.
func (a *Agent) wakeTerms(ctx context.Context) (harvest.WakeTerms, error) {
	if a.harvest == nil {
		return harvest.WakeTerms{}, nil
	}
	terms, err := a.harvest.WakeTerms(ctx)
	if a.o.Owner.Power == nil || a.Identity().Caller().Class != peer.Office || a.node.Grid().Drained {
		terms.Enabled, terms.Windows, terms.Standing = false, nil, nil
	}
	return terms, err
}

// stayReady keeps the timer and the notice of an awake PC up to date.
func (n *night) stayReady(ctx context.Context, terms harvest.WakeTerms, now time.Time) (err error) {
	n.ready.setAddress(n.agent.Address())
	if n.permissionChanged(terms) || now.Sub(n.ready.refreshedAt).Abs() >= refreshEvery {
		err = n.refreshNotice(ctx, terms, terms.Enabled)
	}
	return errors.Join(err, n.setTimer(terms.Windows, now))
}

// permissionChanged reports whether peers must get a new notice at once. Other changes wait for the next refresh.
func (n *night) permissionChanged(terms harvest.WakeTerms) bool {
	old, current, now := n.ready.availability, n.standingAvailability(terms), time.Now()
	if old == nil || current == nil {
		return old != current || terms.Enabled != n.ready.enabled
	}
	return !old.Windows.Next(now).Equal(current.Windows.Next(now))
}

// readAdapter finds the adapter by which peers reach this PC, and the PC's turn among the timers of that subnet.
func (n *night) readAdapter(ctx context.Context, terms harvest.WakeTerms) error {
	a, r := n.agent, &n.ready
	if !terms.Enabled {
		r.adapter = Adapter{}
		return nil
	}
	address, err := netip.ParseAddrPort(a.Address())
	if err != nil {
		return err
	}
	if adapter, err := a.o.Owner.Power.Adapter(ctx, address.Addr()); err == nil {
		r.adapter = adapter
	} else { // The system may take the adapter down around a sleep.
		a.log.Debug("cannot read the network adapter; its last known state applies", "err", err)
	}
	r.turn = a.node.Notices.Turn(r.adapter.Subnet)
	r.turn.TimerOnly = r.adapter.MAC == nil || !r.adapter.Subnet.Addr().Is4() || a.node.Unreachable()
	return nil
}

// setTimer sets the timer that should wake the PC if it went to sleep at a time, and cancels any other.
func (n *night) setTimer(windows wake.Windows, now time.Time) (err error) {
	r, owner := &n.ready, n.agent.o.Owner
	var at time.Time
	if len(windows) > 0 && r.turn.Of > 0 {
		at = wake.NextTimer(r.turn, windows, owner.TimerSpacing, r.lastTimer, now.Round(0))
	}
	if at.Equal(r.timer) {
		return nil
	}
	if cancel := r.cancelTimer; !r.timer.IsZero() {
		defer func() { err = errors.Join(err, cancel()) }() // The PC may fall asleep between the two calls.
	}
	if r.timer = (time.Time{}); !at.IsZero() {
		if r.cancelTimer, err = owner.Power.SetAlarm(at); err == nil {
			r.timer = at
		}
	}
	return err
}

// availability says how peers can wake this PC in some windows. It is nil if they cannot.
func (n *night) availability(terms harvest.WakeTerms, windows wake.Windows) *wake.Availability {
	if len(windows) == 0 || n.ready.adapter.MAC == nil || n.ready.turn.TimerOnly {
		return nil
	}
	availability := &wake.Availability{MAC: n.ready.adapter.MAC, Windows: windows, Cores: terms.Cores, Memory: terms.Memory}
	if runner, ok := n.agent.o.Runner.(interface{ Speed() uint32 }); ok {
		availability.Speed = runner.Speed()
	}
	_, availability.NativePlatform = n.agent.sandboxState()
	return availability
}

// standingAvailability is the availability of a PC that is awake. It does not show whether the owner is present, so peers must assume that the
// owner has put the PC to sleep, unless the grid is about to do that.
func (n *night) standingAvailability(terms harvest.WakeTerms) *wake.Availability {
	availability := n.availability(terms, terms.Standing)
	if availability != nil && !n.stay.Ending() {
		availability.Delay = terms.Idle
	}
	return availability
}

// refreshNotice publishes the notice of a PC that is awake. It does not wait for peers.
func (n *night) refreshNotice(ctx context.Context, terms harvest.WakeTerms, withJobs bool) (err error) {
	a, r := n.agent, &n.ready
	adapterErr := n.readAdapter(ctx, terms)
	content := wake.Content{Subnet: r.adapter.Subnet, Availability: n.standingAvailability(terms), Awake: true}
	urgent := r.refreshedAt.IsZero() || n.permissionChanged(terms)
	r.refreshedAt, r.enabled, r.availability, r.isLast = time.Now(), terms.Enabled, content.Availability, terms.Enabled && a.isLastAwake()
	var work map[jobs.JobID]wake.JobState
	if content.Availability != nil {
		work, err = a.workStates(ctx, n.stay.BusyUntil(), false) // After an error, the notice is useful even so.
	}
	switch {
	case withJobs:
		content.Jobs, _ = a.jobStates(work)
	case !urgent:
		return adapterErr
	case len(a.node.Notices.Own().Jobs) > 0: // The PC may have yet to deliver the reports that its last notice lists.
		content.Jobs, _ = a.jobStates(nil)
	}
	changed, publishErr := a.node.Notices.Publish(content)
	if changed && urgent {
		n.background.Go(func() { a.node.SendNotice(ctx) })
	} else if changed {
		a.node.RefreshNotices()
	}
	return errors.Join(adapterErr, err, publishErr)
}

func (a *Agent) isLastAwake() bool {
	return !a.node.Notices.Outdated.Load() && !slices.ContainsFunc(a.node.Members(), func(m peer.Member) bool {
		return m.Role == peer.Agent && m.ID != a.node.ID() && !a.node.Notices.AnnouncedSleep(m.ID)
	})
}

// leaveNotice publishes the notice of a PC that is about to leave the pool, and hands its reports over to the next stewards.
func (n *night) leaveNotice(ctx context.Context, availability *wake.Availability, timeout time.Duration) (err error) {
	a := n.agent
	ctx, cancel := context.WithTimeout(ctx, min(timeout, noticeTimeout))
	defer cancel()
	var work map[jobs.JobID]wake.JobState
	if availability != nil {
		work, err = a.workStates(ctx, n.stay.BusyUntil(), true) // After an error, the notice is useful even so.
	}
	states, shards := a.jobStates(work)
	var handOver sync.WaitGroup
	defer handOver.Wait()
	handOver.Go(func() { a.node.HandOverReports(ctx, shards) })
	return errors.Join(err, a.node.PublishNotice(ctx, wake.Content{Subnet: n.ready.adapter.Subnet, Availability: availability, Jobs: states}))
}
