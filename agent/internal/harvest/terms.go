package harvest

import (
	"context"
	"time"

	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/agent/internal/harvest/signals"
	"idlegrid/agent/internal/wake"
)

const (
	// afterLogout is how long after the end of the last session a sleep may really be a shutdown. With Fast Startup, Windows logs
	// everybody out and then announces sleep.
	afterLogout = 2 * time.Minute
	// windowsAhead is how far ahead a sleeping PC lists its hours.
	windowsAhead = 8 * 24 * time.Hour
	// maxWindows keeps a policy with very many spans from filling the PC's notice.
	maxWindows = 64
	// maxBlind is how long keyboard and mouse may be invisible, as during a login, before the PC may not be woken.
	maxBlind = 2 * time.Minute
)

// WakeTerms are the conditions under which the grid may wake a PC and keep it awake.
type WakeTerms struct {
	wake.Conditions
	Slept bool // the machine has slept since Resumed was last called; the other fields are from before that

	Enabled bool // by the policy, on a machine without a battery
	// Windows are when the PC may be woken if it goes to sleep now. They show whether its owner is present.
	Windows wake.Windows
	// Standing are the windows that peers may know while the PC is awake. They apply only after it has been absent for Idle.
	Standing wake.Windows
	Idle     time.Duration
	Cores    int
	Memory   uint64
}

// WakeTerms returns the terms as of now.
func (h *Harvest) WakeTerms(ctx context.Context) (terms WakeTerms, err error) {
	err = h.call(ctx, func() {
		h.step(time.Now())
		terms = wakeTerms(h.input, h.state, &h.windows)
		terms.Slept = h.night.slept
	})
	return terms, err
}

// urgentTerms are the terms whose change is reported at once.
type urgentTerms struct{ slept, away, mayHold bool }

func (h *Harvest) reportTerms() {
	now := urgentTerms{slept: h.night.slept, away: h.state.away, mayHold: mayHold(h.input)}
	if now != h.urgent && h.o.TermsChanged != nil {
		h.o.TermsChanged()
	}
	h.urgent = now
}

func mayHold(in Input) bool {
	power := in.Seen.Power
	known := power.Known(in.Now) || in.Now.Sub(in.Resume.At).Abs() < signalsRecover
	return in.Policy != nil && in.Policy.StaysAwake() && known && !power.Value.Battery && !in.Command.holds(in.Now)
}

// sight tracks whether the agent can see keyboard and mouse, apart from short gaps.
type sight struct {
	at   time.Time // when it last could
	lost bool
	// noHelper stays set while the session is locked. Otherwise the standing windows would show peers each lock and unlock.
	noHelper bool
}

func (s *sight) update(in Input, unseenSession, sawInput bool) {
	switch {
	case in.Seen.Sessions.Known(in.Now) && !unseenSession:
		s.at = in.Now
	case !s.lost && s.at.Before(in.Resume.At): // The time asleep is no gap.
		s.at = in.Resume.At
	}
	s.lost = in.Now.Sub(s.at) > maxBlind
	s.noHelper = s.lost && unseenSession || s.noHelper && !sawInput
}

func (s *State) inputUnseen(in Input) bool {
	return s.how == notSeen && in.Now.Sub(s.seen) < slow || !in.Seen.Sessions.Known(in.Now)
}

func stayConditions(in Input, s State) wake.Conditions {
	unseen := s.inputUnseen(in)
	c := wake.Conditions{
		MayHold: mayHold(in), Offering: s.cores > 0, OthersLoad: s.load,
		Attended: s.sleep.attended, Away: s.away && !unseen, AwaySoon: !s.away && !unseen && !s.sleep.attended,
		SleepDue: sleepDue(in.Seen.Sessions.Value, in.Now.Sub(s.seen)),
	}
	if !in.Seen.Others.Known(in.Now) {
		c.OthersLoad = float64(in.Cores)
	}
	if p := in.Policy; p != nil {
		c.InHours, c.Reserved = p.Hours.Open(in.Now), s.isPresenting(in) || !exclusiveRule(in, *p).Holds
	}
	return c
}

// sleepDue reports whether every desktop would have put the PC to sleep after an idle time. A desktop may ask for that only once.
func sleepDue(sessions []signals.Session, idle time.Duration) (due bool) {
	for _, v := range sessions {
		if v.Kind != signals.Graphical {
			continue
		}
		if v.SleepAfter == 0 || idle < v.SleepAfter {
			return false
		}
		due = true
	}
	return due
}

func wakeTerms(in Input, s State, cache *windowCache) WakeTerms {
	t := WakeTerms{Conditions: stayConditions(in, s)}
	// A machine with a battery may be a laptop, whatever its class is, and may be in a bag when its timer fires.
	if t.Enabled = in.Policy != nil && in.Policy.Wake && in.Seen.Power.None; !t.Enabled {
		return t
	}
	t.Cores, t.Memory = min(in.Most, in.Policy.Away.Cores.Of(in.Cores)), uint64(in.Policy.Away.Memory*float64(s.total))
	paused := in.Command.holds(in.Now)
	if t.Cores == 0 || paused && in.Command.Until.IsZero() || s.sight.lost {
		return t
	}
	var from time.Time // Peers see the windows, so this is rounded up.
	if paused {
		from = in.Command.Until.Truncate(time.Hour).Add(time.Hour)
	}
	windows := cache.get(in, from)
	if !s.sight.noHelper {
		t.Standing, t.Idle = windows, in.Policy.Idle
	}
	if shuttingDown := len(in.Seen.Sessions.Value) == 0 && in.Now.Sub(s.loggedIn) < afterLogout; shuttingDown && in.Seen.Sessions.Known(in.Now) {
		return t
	}
	t.Windows = windows
	// A PC that its owner puts to sleep must not wake again before their eyes.
	if idleAt := s.seen.Add(in.Policy.Idle); !s.away && idleAt.After(in.Now) {
		t.Windows = t.Windows.From(idleAt.Truncate(OfferEvery).Add(OfferEvery))
	}
	return t
}

// windowCache keeps the last result of windowsOf, which examines every minute of a week.
type windowCache struct {
	policy       *policy.Values
	minute, from time.Time
	windows      wake.Windows
}

func (c *windowCache) get(in Input, from time.Time) wake.Windows {
	if minute := in.Now.Truncate(time.Minute); c.policy != in.Policy || !c.minute.Equal(minute) || !c.from.Equal(from) {
		*c = windowCache{in.Policy, minute, from, windowsOf(in.Policy.Hours, in.Now, from)}
	}
	return c.windows
}

// windowsOf lists the hours from a time on, or from now on if that is zero.
func windowsOf(hours policy.Hours, now, from time.Time) (windows wake.Windows) {
	start := now
	if !from.IsZero() {
		start = from.In(now.Location())
	}
	for at := hours.Next(start); !at.IsZero() && at.Sub(start) < windowsAhead && len(windows) < maxWindows; {
		w := wake.Window{From: at, Until: hours.End(at)}
		if at.Equal(start) {
			w.From = from
		}
		if windows = append(windows, w); w.Until.IsZero() {
			break
		}
		at = hours.Next(w.Until)
	}
	return windows
}
