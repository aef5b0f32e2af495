package gridtest

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"idlegrid/agent"
	"idlegrid/jobs/await"
)

const (
	// ResumeTime is how long a PC needs from a packet, a timer or a key press until its agent runs again.
	ResumeTime = 8 * time.Second
	// unattendedTimeout is how soon a PC sleeps again after a resume without input, as on Windows.
	unattendedTimeout = 2 * time.Minute
	// idleCheckEvery is how often the simulated system checks its owner and its idle timer.
	idleCheckEvery = 5 * time.Second
	// suspendChecks is how long a request for sleep looks for other work first.
	suspendChecks = 5 * time.Second
	// clockRange is how far ahead the real-time clock can set a timer. It fires a later one too early.
	clockRange = 24 * time.Hour
	subnetBits = 24
)

// Power is the power management and the network adapter of a PC that sleeps. Set its exported fields before the PC starts.
type Power struct {
	SleepAfter     time.Duration // without input
	IgnoresPackets bool          // although its adapter claims to be armed
	Wireless       bool          // its adapter cannot wake it, and says so
	NoTimers       bool          // its power plan ignores wake timers

	Unannounced     bool          // the agent gets no warning before a sleep, and no signal after it
	LateWarning     bool          // the agent gets the warning after the resume
	AsksOnce        bool          // its desktop does not ask for sleep again after a refusal, as GNOME
	BusyAfterResume time.Duration // for overdue maintenance
	LinkDelay       time.Duration // from a resume until the network works
	LostRequests    int           // of the agent's requests for sleep, before each one that succeeds

	mu        sync.Mutex // guards the fields below
	mac       net.HardwareAddr
	subnet    netip.Prefix
	asleep    bool
	inhibited bool
	changedAt time.Time // when it last fell asleep or resumed
	busyUntil time.Time
	alarms    map[*time.Time]bool
	record    SleepRecord

	suspends chan struct{}
	wakes    chan *int // the counter of the cause
}

// SleepRecord counts what has happened to a PC's sleep.
type SleepRecord struct {
	Asleep                     time.Duration
	ByPacket, ByTimer, ByOwner int
	Packets                    int // with its MAC address, whether or not they woke it
	Requests                   int // for sleep, by the agent
	// These count the agent's requests, and the sleeps of any cause, while another program worked.
	RequestsUnderWork, SleepsUnderWork int
}

// Record returns the counts so far.
func (p *Power) Record() SleepRecord {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.record
	if p.asleep {
		r.Asleep += time.Since(p.changedAt)
	}
	return r
}

// Asleep reports whether the PC is asleep. It is false for a nil Power.
func (p *Power) Asleep() bool {
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.asleep
}

// Adapter implements agent.Power.
func (p *Power) Adapter(context.Context, netip.Addr) (agent.Adapter, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Wireless {
		return agent.Adapter{Name: "wlan0", Subnet: p.subnet}, nil
	}
	return agent.Adapter{Name: "eth0", Subnet: p.subnet, MAC: p.mac}, nil
}

// SetAlarm implements agent.Power.
func (p *Power) SetAlarm(at time.Time) (cancel func() error, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.alarms[&at] = true
	return func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.alarms, &at)
		return nil
	}, nil
}

// FirstAlarm returns when the real-time clock would wake the PC, or zero.
func (p *Power) FirstAlarm() (first time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for at := range p.alarms {
		if time.Until(*at) > 0 && (first.IsZero() || at.Before(first)) {
			first = *at
		}
	}
	if limit := time.Now().Add(clockRange); first.After(limit) {
		return limit
	}
	return first
}

// TimeAsleep implements the optional method of agent.Power.
func (p *Power) TimeAsleep() (time.Duration, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.record.Asleep, nil
}

// Skip makes the clock show a sleep of which the agent has seen nothing else.
func (p *Power) Skip(asleep time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record.Asleep += asleep
}

// Suspend implements agent.Power.
func (p *Power) Suspend(ctx context.Context) error {
	if !await.Sleep(ctx, suspendChecks) {
		return ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().Before(p.busyUntil) {
		p.record.RequestsUnderWork++
	}
	if p.record.Requests++; p.record.Requests%(p.LostRequests+1) == 0 {
		p.PressSleepButton()
	}
	return nil
}

// PressSleepButton puts the PC to sleep, whatever it is doing.
func (p *Power) PressSleepButton() {
	await.Wake(p.suspends)
}

// RunOtherWork starts a program that uses all cores for a time, and holds no sleep lock.
func (p *Power) RunOtherWork(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busyUntil = time.Now().Add(d)
}

// Busy reports whether such a program is running.
func (p *Power) Busy() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Now().Before(p.busyUntil)
}

// Inhibited reports whether the agent holds a sleep lock.
func (p *Power) Inhibited() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.inhibited
}

func (p *Power) inhibit(yes bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inhibited = yes
}

// wake starts a resume, if the PC is asleep.
func (p *Power) wake(cause *int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.asleep {
		select {
		case p.wakes <- cause:
		default:
		}
	}
}

// receive handles a broadcast to UDP port 9.
func (p *Power) receive(to netip.Addr, packet []byte) {
	p.mu.Lock()
	isOwn := p.subnet.Contains(to) && bytes.Equal(packet, append(bytes.Repeat([]byte{0xff}, 6), bytes.Repeat(p.mac, 16)...))
	if isOwn {
		p.record.Packets++
	}
	p.mu.Unlock()
	if isOwn && !p.IgnoresPackets && !p.Wireless {
		p.wake(&p.record.ByPacket)
	}
}

func (p *Power) setAsleep(asleep bool, cause *int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.asleep {
		p.record.Asleep += time.Since(p.changedAt)
	}
	if cause != nil {
		*cause++
		if until := time.Now().Add(p.BusyAfterResume); until.After(p.busyUntil) {
			p.busyUntil = until
		}
	}
	if asleep && time.Now().Before(p.busyUntil) {
		p.record.SleepsUnderWork++
	}
	p.asleep, p.changedAt = asleep, time.Now()
	select {
	case <-p.wakes: // A second cause has no effect.
	default:
	}
}

// attach connects the PC's power management to the agent that is about to start.
func (p *Power) attach(m *Machine, owner *agent.Owner) {
	if p == nil {
		return
	}
	ip := netip.MustParseAddr(m.IP)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mac, p.subnet = append(net.HardwareAddr{2, 0}, ip.AsSlice()...), netip.PrefixFrom(ip, subnetBits).Masked()
	p.suspends, p.wakes, p.inhibited = make(chan struct{}, 1), make(chan *int, 1), false
	p.alarms = map[*time.Time]bool{}
	owner.Power, owner.KeepAwake, owner.Signals = p, p.inhibit, desktop{m.Owner, p}
	m.grid.lan.attach(p)
}

// desktop adds the PC's other programs and its sleep timeout to what the agent sees of the owner.
type desktop struct {
	*Owner
	power *Power
}

func (d desktop) Observe(now time.Time) agent.Observation {
	seen := d.Owner.Observe(now)
	if d.power.Busy() {
		seen.Others.Value = 1000
	}
	if d.power.AsksOnce && len(seen.Sessions.Value) > 0 {
		seen.Sessions.Value[0].SleepAfter = d.power.SleepAfter
	}
	return seen
}

// run is the PC's operating system: it puts the PC to sleep and resumes it, until ctx ends.
func (p *Power) run(ctx context.Context, g *Grid, ip string, a *agent.Agent, owner *Owner) {
	for timeout := p.SleepAfter; p.awaitSleep(ctx, owner, timeout); {
		if err := p.sleepOnce(ctx, a, owner, func(down bool) { g.Net.Unplug(ip, down) }); err != nil && ctx.Err() == nil {
			g.T.Errorf("sleep of %s: %v", ip, err)
		}
		if !p.AsksOnce {
			timeout = unattendedTimeout - p.LinkDelay
		}
	}
}

// sleepOnce returns when the PC has resumed and has its link again.
//
// Goroutines cannot be frozen, so Agent.Suspend stops the agent even for an unannounced sleep. The link is then down and the timers
// are fixed beforehand, so that the call reaches neither peers nor timers. Skip simulates a sleep without that call.
func (p *Power) sleepOnce(ctx context.Context, a *agent.Agent, owner *Owner, setLinkDown func(bool)) error {
	defer setLinkDown(false)
	began, alarm := time.Now(), p.FirstAlarm()
	setLinkDown(p.Unannounced)
	err := a.Suspend(ctx)
	if took := time.Since(began); took > 5*time.Second {
		err = errors.Join(err, errors.New("the agent delayed it for "+took.String()))
	}
	if !p.Unannounced {
		alarm = p.FirstAlarm()
	}
	setLinkDown(true)
	p.setAsleep(true, nil)
	p.setAsleep(false, p.awaitWake(ctx, owner, alarm))
	if ctx.Err() != nil {
		return err
	}
	setLinkDown(p.LinkDelay > 0)
	if p.LateWarning {
		err = errors.Join(err, a.Suspend(ctx))
	}
	if p.LateWarning || !p.Unannounced {
		err = errors.Join(err, a.Resume(ctx))
	}
	await.Sleep(ctx, p.LinkDelay)
	return err
}

// awaitSleep returns true when the PC should sleep, and false when ctx ends.
func (p *Power) awaitSleep(ctx context.Context, owner *Owner, timeout time.Duration) bool {
	for due, refused := time.Now().Add(timeout), false; ; {
		select {
		case <-ctx.Done():
			return false
		case <-p.suspends:
			return true
		case <-time.After(idleCheckEvery):
		}
		if owner.isTyping() {
			due, refused = time.Now().Add(p.SleepAfter), false
		}
		if time.Now().Before(due) || refused && p.AsksOnce {
			continue
		}
		if refused = p.Inhibited(); !refused {
			return true
		}
	}
}

// awaitWake returns the counter of the cause once the PC has resumed, or nil when ctx ends.
func (p *Power) awaitWake(ctx context.Context, owner *Owner, alarm time.Time) (cause *int) {
	var timer <-chan time.Time
	if !alarm.IsZero() {
		timer = time.After(time.Until(alarm))
	}
	for cause == nil {
		select {
		case <-ctx.Done():
			return nil
		case cause = <-p.wakes:
		case <-timer:
			if !p.NoTimers {
				cause = &p.record.ByTimer
			}
		case <-time.After(idleCheckEvery):
			if owner.isTyping() {
				cause = &p.record.ByOwner
			}
		}
	}
	await.Sleep(ctx, ResumeTime)
	return cause
}
