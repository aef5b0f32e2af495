package wake

import (
	"math"
	"time"

	"idlegrid/jobs/backoff"
)

const (
	// greetWindow is how long after a resume a greeting can show that a peer's packet caused it.
	greetWindow = answerTimeout + lateAnswerTimeout

	// How long a PC stays awake at least: once it has its network, to find the pool's jobs; after a greeting, to be given work;
	// after it was last useful, to bridge a change of stewards; and after it was last kept from working, to get its first units.
	stayAfterNetwork  = 45 * time.Second
	stayAfterGreeting = 90 * time.Second
	stayAfterUse      = time.Minute
	stayAfterWaiting  = 20 * time.Second

	// NetworkTimeout is how long a PC waits for its network after a resume. A switch port can need 50 seconds, and DHCP follows.
	NetworkTimeout = 90 * time.Second
	// othersTimeout is how long the grid holds a PC for other programs. A program that never ends must not cost a night's energy.
	// Later tries take othersRetryTimeout, because the PC may be busy for longer after every resume.
	othersTimeout      = 5 * time.Minute
	othersRetryTimeout = 15 * time.Minute
	// After such a timeout, the grid does not wait for them for minBusyPause, and twice as long after each further one.
	minBusyPause = time.Hour
	maxBusyPause = 4 * time.Hour
	// sendTimeout is how long a PC stays awake for results of which none gets through.
	sendTimeout = 30 * time.Minute

	// Other programs count as working from busyLoad cores on, averaged over about loadWindow. A web page can cause a load below
	// heavyLoad all night, so such a load delays a sleep that the desktop wants for only lightLoadTimeout.
	heavyLoad        = 0.75
	lightLoadTimeout = 30 * time.Minute
	busyLoad         = 0.25
	loadWindow       = 20 * time.Second

	// A suspend that did not happen is retried after minRetry, and then twice as late each time.
	minRetry = 30 * time.Second
	maxRetry = 4 * time.Minute
)

// Conditions describe a PC's owner, policy and other programs.
type Conditions struct {
	MayHold  bool // the policy lets the grid keep the PC awake, it is on mains power, and it is not paused
	InHours  bool
	Offering bool // the PC offers cores

	Attended bool // the owner has given a sign since the last resume
	Away     bool // the owner is known to be away
	AwaySoon bool // the owner will count as away unless there is another sign
	SleepDue bool // the owner has been away for longer than the desktop's sleep timeout

	OthersLoad float64 // cores that other programs use
	Reserved   bool    // for a presentation or an exclusive program
}

// Facts are all that Decide knows of the present.
type Facts struct {
	Conditions
	Now       time.Time
	Working   bool // the PC has units to run, or has run one since the last decision
	Unsent    int  // a measure of the results that peers do not have yet
	Serving   bool // as a steward, to a reader, or by waking other PCs
	Upgrading bool // the agent is about to be upgraded, or has just been
	Connected bool // the PC has caught up with the pool
}

// Action is what the agent must do about its PC's sleep.
type Action int

// The actions.
const (
	LeaveAlone Action = iota // to the owner and the power plan
	Hold                     // prevent sleep
	HandOver                 // prevent sleep, give peers the reports and the notice, and then call Stay.HandedOver
	Suspend                  // ask the system to sleep
	AwaitSleep               // the last Suspend still applies
)

// Holds reports whether the PC must not sleep.
func (a Action) Holds() bool { return a == Hold || a == HandOver }

// Stay is what Decide remembers while a PC is awake. The zero value is that of a PC that has not slept.
type Stay struct {
	resumedAt time.Time
	wakeable  bool // the PC's notice allowed packets when it resumed

	woken     bool // by the grid, and the owner has not come since
	kept      bool // awake by the grid, and the owner has not come since
	held      bool // at any time since the last sleep, so that the desktop's only request for sleep may have been refused
	greetedAt time.Time
	usedAt    time.Time // when the grid last needed the PC
	until     time.Time // the end of the hold

	decidedAt time.Time
	offering  bool
	load      float64 // the average of Conditions.OthersLoad
	unsent    int
	unsentAt  time.Time // when unsent last changed

	handedOver bool
	retry      retryTimer // of the request for sleep
	busy       retryTimer // of the wait for other programs; it outlasts a sleep
}

// retryTimer is a pause that doubles each time. It uses the wall clock, which runs during sleep.
type retryTimer struct {
	until time.Time
	pause time.Duration
}

func (t *retryTimer) start(now time.Time, least, most time.Duration) {
	t.pause = backoff.Doubling{First: least, Max: most}.Next(t.pause)
	t.until = now.Round(0).Add(t.pause)
}

// Slept ends a stay. It is not called if the system has only announced a sleep, so that the grid stays responsible for the PC.
func (s *Stay) Slept() { *s = Stay{busy: s.busy} }

// Resumed records a resume. wakeable says whether the PC's notice allowed packets.
func (s *Stay) Resumed(byTimer, wakeable bool, now time.Time) {
	s.resumedAt, s.wakeable = now, wakeable
	if byTimer {
		s.markWoken(now, stayAfterNetwork)
	}
}

// Upgraded records that an upgrade has restarted the agent. The installation has prevented sleep, and the grid may have woken the
// PC before it.
func (s *Stay) Upgraded(woken bool, now time.Time) {
	if s.held = true; woken {
		s.Resumed(true, true, now)
	}
}

// Greeted records that a peer has sent this PC a magic packet. If no resume preceded that, as in Modern Standby, the PC is kept
// awake for the work, but does not count as woken.
func (s *Stay) Greeted(now time.Time) {
	if s.greetedAt = now; s.wakeable && now.Sub(s.resumedAt) <= greetWindow {
		s.markWoken(now, stayAfterGreeting)
	}
}

func (s *Stay) markWoken(now time.Time, holdFor time.Duration) {
	s.woken, s.handedOver, s.usedAt = true, false, now
	s.extend(now, holdFor)
}

// HandedOver records that the action HandOver is complete.
func (s *Stay) HandedOver() { s.handedOver = true }

// Woken reports whether the grid has woken the PC, and the owner has not come since.
func (s *Stay) Woken() bool { return s.woken }

// Ending reports whether the grid has woken the PC, and no longer needs it.
func (s *Stay) Ending() bool { return s.woken && !s.decidedAt.Before(s.until) }

// BusyUntil returns until when the PC is not worth waking, because the grid has waited in vain for its cores. It may be zero or past.
func (s *Stay) BusyUntil() time.Time {
	if s.offering || !s.Ending() {
		return time.Time{}
	}
	return s.busy.until
}

// Decide says whether a PC stays awake, whether the grid has woken it or has kept it awake. It is pure.
func Decide(f Facts, s Stay) (Action, Stay) {
	s.observe(f)
	mayHold := f.MayHold && (s.woken || s.kept)
	if mayHold {
		s.extendWhileNeeded(f)
	} else {
		s.until = time.Time{}
	}
	switch {
	case mayHold && f.Now.Before(s.until):
		s.held, s.handedOver, s.retry = true, false, retryTimer{}
		return Hold, s
	case mayHold && !s.handedOver:
		return HandOver, s
	case !s.woken && (!s.held || !f.SleepDue): // It would be on without the grid too.
		return LeaveAlone, s
	case !f.Away || s.othersWork(f):
		return LeaveAlone, s
	case isPending(f.Now, s.retry.until, s.retry.pause):
		return AwaitSleep, s
	}
	s.retry.start(f.Now, minRetry, maxRetry)
	return Suspend, s
}

// observe updates the measurements, and whether the grid is responsible for the PC's being awake.
func (s *Stay) observe(f Facts) {
	weight := 1 - math.Exp(-f.Now.Sub(s.decidedAt).Abs().Seconds()/loadWindow.Seconds())
	s.load += weight * (min(1, f.OthersLoad) - s.load) // A short burst on many cores is no work.
	s.decidedAt, s.offering = f.Now, f.Offering
	if f.Unsent != s.unsent {
		s.unsent, s.unsentAt = f.Unsent, f.Now
	}
	interrupted := f.AwaySoon && s.handedOver // An input has aborted the suspend, or ended a sleep too short for the clock.
	if f.Attended || interrupted {
		s.woken, s.wakeable = false, false
	}
	s.kept = f.Away && (s.kept || f.MayHold && s.hasWork(f))
}

// extendWhileNeeded moves the end of the hold.
func (s *Stay) extendWhileNeeded(f Facts) {
	// Serving peers prolongs a hold, but is no reason to take one on a PC that is on anyway.
	if s.hasWork(f) || f.Serving && f.InHours && (s.woken || !s.handedOver) {
		s.usedAt = f.Now
		s.extend(f.Now, stayAfterUse)
	}
	if !f.InHours {
		return
	}
	if s.woken && !f.Connected && f.Now.Sub(s.resumedAt) < NetworkTimeout && !s.handedOver {
		s.extend(f.Now, stayAfterNetwork)
	}
	s.waitUntilFree(f)
}

// waitUntilFree extends the hold while the owner does not count as away yet and, for a limited time, while the PC is busy.
func (s *Stay) waitUntilFree(f Facts) {
	timeout := othersTimeout
	if s.busy.pause > 0 && !s.handedOver {
		timeout = othersRetryTimeout
	}
	switch {
	case f.AwaySoon:
		s.usedAt = f.Now
		s.extend(f.Now, stayAfterWaiting)
	case f.Offering && !s.othersWork(f):
		s.busy = retryTimer{}
	case isPending(f.Now, s.busy.until, s.busy.pause): // A recent wait was in vain.
	case f.Now.Sub(s.usedAt) < timeout:
		s.extend(f.Now, stayAfterWaiting)
	case !s.handedOver:
		s.busy.start(f.Now, minBusyPause, maxBusyPause)
	}
}

func (s *Stay) hasWork(f Facts) bool {
	called := f.InHours && f.Now.Sub(s.greetedAt) < stayAfterGreeting-stayAfterUse
	return called || f.Upgrading || f.Working && f.Offering || f.Unsent > 0 && f.Now.Sub(s.unsentAt) < sendTimeout
}

func (s *Stay) othersWork(f Facts) bool {
	overdue := f.SleepDue && f.Now.Sub(s.usedAt) >= lightLoadTimeout
	return f.Reserved || s.load >= heavyLoad || s.load >= busyLoad && !overdue
}

func (s *Stay) extend(now time.Time, by time.Duration) {
	if until := now.Add(by); until.After(s.until) {
		s.until = until
	}
}
