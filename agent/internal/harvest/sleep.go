package harvest

import (
	"context"
	"time"

	"idlegrid/jobs"
)

const (
	// resumeNoise is how long after a resume an input may not be the owner's. Desktops reset their idle time at a resume.
	resumeNoise = 3 * time.Second
	// signalsRecover is how long after a resume the readings may be stale without delaying work further.
	signalsRecover = 15 * time.Second
	// minSleep is the least rise of Options.TimeAsleep that counts as a sleep.
	minSleep = time.Second
)

// Resume describes the machine's last resume from sleep. The zero value means that it has not slept.
type Resume struct {
	At         time.Time
	Unattended bool // the grid has caused it
}

// sleepState is what decisions remember across a resume.
type sleepState struct {
	resumedAt time.Time
	seen      time.Time // the owner's last sign of life, not counting the resume itself
	how       string
	attended  bool // the owner has given a sign since the resume
}

// noteResume counts a resume as a sign of life, because the owner may have pressed a key. It takes that back if the grid has
// caused the resume. An input that came with the resume does not make the PC the owner's. It still delays work, unless the screen
// is locked: an owner would then have to unlock it. noteResume returns the sign that counts.
func (s *State) noteResume(in Input, sign time.Time, how string, locked bool) time.Time {
	if !in.Resume.At.Equal(s.sleep.resumedAt) {
		s.sleep = sleepState{resumedAt: in.Resume.At, seen: s.seen, how: s.how}
		s.seen, s.how = in.Now, "the PC woke up"
	}
	if in.Resume.At.IsZero() || how == notSeen || !in.Seen.Sessions.Known(in.Now) {
		return sign
	}
	if locked && sign.Sub(in.Resume.At).Abs() <= resumeNoise {
		sign = time.Time{}
	}
	if sign.After(s.sleep.seen) {
		s.sleep.seen, s.sleep.how = sign, how
	}
	s.sleep.attended = s.sleep.attended || sign.After(in.Resume.At.Add(resumeNoise))
	if in.Resume.Unattended && !s.sleep.attended {
		s.seen, s.how = s.sleep.seen, s.sleep.how
	}
	return sign
}

// night is a Harvest's state of sleep. The goroutine of Run owns it.
type night struct {
	suspended bool
	resume    Resume
	slept     bool // by the clock, since Resumed was last called
	held      bool // the grid keeps the PC awake
	woken     bool // by the grid, and the owner has not come since
}

// call runs f in the goroutine of Run.
func (h *Harvest) call(ctx context.Context, f func()) error {
	done := make(chan struct{})
	select {
	case h.calls <- func() {
		defer close(done)
		f()
	}:
		<-done
		return nil
	case <-ctx.Done():
		return jobs.Errorf(jobs.Unavailable, "the agent is not running: %w", context.Cause(ctx))
	}
}

// Suspend freezes all units and releases their leases, because the machine is about to sleep. Units are kept as if the owner
// had returned. Nothing is decided until Resumed.
func (h *Harvest) Suspend(ctx context.Context) error { return h.call(ctx, h.suspend) }

func (h *Harvest) suspend() {
	now := time.Now()
	h.night.suspended, h.night.held = true, false
	d := h.Status().Decision
	d.Cores, d.Input, d.Until, d.Why, d.Reason = 0, time.Time{}, time.Time{}, WaitingPrefix+"the PC is going to sleep", "asleep"
	d.GiveBack = h.state.keep(0, true, 0, now)
	h.apply(d, h.input.Policy)
	h.tell(d, now)
	h.setAwake(false, now)
}

// sleepClock is the last reading of Options.TimeAsleep.
type sleepClock struct {
	total        time.Duration
	read, warned bool
}

// detectSleep suspends the Harvest if the machine has slept, whether or not the system has announced that. It must precede every
// decision, because the stale readings after a resume would count as the owner's presence.
func (h *Harvest) detectSleep() {
	if h.o.TimeAsleep == nil {
		return
	}
	total, err := h.o.TimeAsleep()
	if err != nil {
		if !h.clock.warned {
			h.o.Log.Warn("cannot detect a sleep that the system does not announce", "err", err)
		}
		h.clock.warned = true
		return
	}
	if h.clock.read && total-h.clock.total >= minSleep {
		h.night.slept = true
		h.suspend()
	}
	h.clock = sleepClock{total: total, read: true}
}

// Resumed continues after a sleep. The resume counts as the owner's, until Hold says that the grid has woken the PC.
func (h *Harvest) Resumed(ctx context.Context) error {
	return h.call(ctx, func() { h.night = night{resume: Resume{At: time.Now().Round(0)}} })
}

// Hold keeps the PC awake, or ends that. woken says that the grid has caused the last resume, so that the time asleep counts as idle.
func (h *Harvest) Hold(ctx context.Context, held, woken bool) error {
	return h.call(ctx, func() {
		h.night.held, h.night.woken, h.night.resume.Unattended = held, woken, h.night.resume.Unattended || woken
		h.step(time.Now())
	})
}
