package wake

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// resendAfter spaces the packets for one PC, and answerTimeout is how long the PC has to answer.
	resendAfter   = 10 * time.Second
	answerTimeout = time.Minute
	// lateAnswerTimeout is how much longer a PC is greeted, because its link may return late. Other PCs are woken meanwhile.
	lateAnswerTimeout = time.Minute
	// greetTimeout bounds one attempt to reach a PC that is waking.
	greetTimeout = 2 * time.Second
	// startTime is how long a PC that has answered may need to take units or to deliver its reports.
	startTime = 45 * time.Second
	// maxComing is how long a PC counts as on its way after it was chosen.
	maxComing = answerTimeout + startTime
	// maxStartDelay bounds how long a PC counts as coming while it waits for its owner to count as away.
	maxStartDelay = 20 * time.Minute
	// A PC that does not answer is left alone for minBackoff, and twice as long after each further attempt.
	minBackoff = 10 * time.Minute
	maxBackoff = 8 * time.Hour
	// unsentBackoff applies if no peer sent the packet.
	unsentBackoff = time.Minute
	// futileBackoff is how long a PC is not woken again for a job of which it took no unit.
	futileBackoff = 30 * time.Minute
)

// WakerOptions are the dependencies of a Waker.
type WakerOptions struct {
	Board   *Board
	Members func() []peer.Member
	LAN     LAN
	// Forwarded lists further subnets, whose routers forward this peer's directed broadcasts.
	Forwarded []netip.Prefix
	Dial      func(address string, id jobs.AgentID) (grpc.ClientConnInterface, error)
	// CallOnce calls a peer over a new connection. A pooled one would back off while the PC is still asleep.
	CallOnce func(address string, id jobs.AgentID, call func(grpc.ClientConnInterface) error) error
	// Greeted handles the greeting of a peer that has woken this machine. See GreetReply for waiting.
	Greeted func(ctx context.Context, address string) (waiting bool, err error)
	// Report receives the outcome of each wake for which a packet was sent.
	Report func(ctx context.Context, pc jobs.AgentID, answered bool)
	Log    *slog.Logger
}

// Waker wakes PCs, and answers Wakeup calls. It is safe for concurrent use.
type Waker struct {
	gridv1.UnimplementedWakeupServer
	o      WakerOptions
	relay  *relay
	queued chan struct{}

	mu      sync.Mutex // guards the fields below
	queue   []Call
	history map[jobs.AgentID]*history
	// awaitedUntil is how long the peer that has woken this PC counts it as coming.
	awaitedUntil time.Time
}

// history is what a waker remembers of the PC that it called last.
type history struct {
	pc          *Notice // as it was when it was called
	comingUntil time.Time
	skipUntil   time.Time
	unanswered  int
	futile      map[jobs.JobID]time.Time // the jobs for whose units it was woken, until it takes one
}

// wallClock is the clock of a history, which must outlast this machine's own sleep. The monotonic clock stops during sleep.
func wallClock() time.Time { return time.Now().Round(0) }

// isPending reports whether a pause on the wall clock still runs. If its end is much further away than its length allows, the clock
// was set back, and the pause is over.
func isPending(now, until time.Time, longest time.Duration) bool {
	return now.Before(until) && until.Sub(now) <= 2*longest
}

// NewWaker returns a waker. It sends packets for other peers at once, and wakes PCs itself while Run runs.
func NewWaker(o WakerOptions) *Waker {
	return &Waker{o: o, relay: newRelay(o.LAN, o.Forwarded), queued: make(chan struct{}, 1), history: map[jobs.AgentID]*history{}}
}

// Reach returns the subnets that this peer's packets reach.
func (w *Waker) Reach() ([]netip.Prefix, error) { return w.relay.reach() }

// Wake starts to wake the PCs that a need calls for. It returns how many PCs with data of the job are on their way.
func (w *Waker) Wake(need Need) (coming int) {
	s := w.situation()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.recall(need, &s)
	calls := Choose(need, s)
	for _, c := range calls {
		h := w.history[c.PC.Agent]
		if h == nil {
			h = &history{futile: map[jobs.JobID]time.Time{}}
			w.history[c.PC.Agent] = h
		}
		h.pc, h.comingUntil = c.PC, s.Now.Add(maxComing)
		if need.Purpose == RunUnits {
			h.futile[need.Job] = s.Now.Add(futileBackoff)
		}
	}
	if len(calls) > 0 {
		w.queue = append(w.queue, calls...)
		await.Wake(w.queued)
	}
	for _, h := range w.history {
		if _, hasData := h.pc.byJob[KeyOf(need.Job)]; hasData && isPending(s.Now, h.comingUntil, maxComing) {
			coming++
		}
	}
	return coming
}

// CanWake reports whether a packet could wake a PC that can run a job. It wakes none.
func (w *Waker) CanWake(job jobs.JobID, m *manifest.Manifest) bool {
	s := w.situation()
	clear(s.Skipped) // A delay is short.
	return len(Need{Job: job, Manifest: m}.capable(s)) > 0
}

// Wakeable returns the PCs that can run a job, and that a packet may wake now. It wakes none.
func (w *Waker) Wakeable(job jobs.JobID, m *manifest.Manifest) []jobs.AgentID {
	return Need{Job: job, Manifest: m}.capable(w.situation())
}

// situation returns the present situation, without the earlier calls.
func (w *Waker) situation() Situation {
	now, board := wallClock(), w.o.Board
	return Situation{
		Now: now, Self: board.self, Members: w.o.Members(), Notices: board.all(), Coming: map[jobs.AgentID]bool{}, Skipped: board.delays(now),
	}
}

// recall adds the earlier calls to a situation. The caller holds the lock.
func (w *Waker) recall(need Need, s *Situation) {
	s.Awaited = isPending(s.Now, w.awaitedUntil, startTime)
	for i, n := range s.Notices {
		h := w.history[n.Agent]
		if h == nil {
			continue
		}
		maps.DeleteFunc(h.futile, func(job jobs.JobID, until time.Time) bool {
			return !isPending(s.Now, until, futileBackoff) || job == need.Job && slices.Contains(need.Work.Lessees, n.Agent)
		})
		_, futile := h.futile[need.Job]
		s.Skipped[n.Agent] = s.Skipped[n.Agent] || isPending(s.Now, h.skipUntil, maxBackoff) || futile && need.Purpose == RunUnits
		if isPending(s.Now, h.comingUntil, maxComing) {
			s.Coming[n.Agent], s.Notices[i] = true, h.pc // Its next notice may lack its frozen units or its cores.
		}
	}
}

// Busy reports whether any PC is on its way.
func (w *Waker) Busy() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range w.history {
		if isPending(wallClock(), h.comingUntil, maxComing) {
			return true
		}
	}
	return false
}

// Run makes the calls until ctx ends. It may be called again afterwards.
func (w *Waker) Run(ctx context.Context) {
	var calls sync.WaitGroup
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-w.queued:
			w.mu.Lock()
			queue := w.queue
			w.queue = nil
			w.mu.Unlock()
			for _, c := range queue {
				calls.Go(func() { w.call(ctx, c) })
			}
		}
	}
	calls.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue = nil
	for _, h := range w.history {
		h.comingUntil = time.Time{}
	}
}

// call wakes one PC. Logs do not name it, because they would show when it slept.
func (w *Waker) call(ctx context.Context, c Call) {
	sent, answered := false, false
	for round := 0; round < int(answerTimeout/resendAfter) && !answered && ctx.Err() == nil; round++ {
		err := w.sendThrough(ctx, c.Relays[round%len(c.Relays)], c.PC)
		if err != nil {
			w.o.Log.Debug("a magic packet was not sent", "kind", jobs.KindOf(err))
		}
		if kind := jobs.KindOf(err); !sent && kind == jobs.Denied {
			break // The relay has a newer notice.
		}
		sent = sent || err == nil
		answered = w.greetUntil(ctx, c.PC, time.Now().Add(resendAfter))
	}
	if ctx.Err() != nil {
		return
	}
	w.remember(c.PC, sent, answered)
	if sent && !answered && w.greetUntil(ctx, c.PC, time.Now().Add(lateAnswerTimeout)) {
		answered = true
		w.remember(c.PC, sent, answered)
	}
	if sent && ctx.Err() == nil {
		w.o.Report(ctx, c.PC.Agent, answered)
	}
	if answered {
		w.awaitStart(ctx, c.PC)
	}
}

// remember records the outcome of a call.
func (w *Waker) remember(pc *Notice, sent, answered bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h, now := w.history[pc.Agent], wallClock()
	switch h.comingUntil = now; {
	case answered:
		h.comingUntil, h.skipUntil, h.unanswered = now.Add(startTime), time.Time{}, 0
	case sent:
		h.skipUntil, h.unanswered = now.Add(backoff.Doubling{First: minBackoff, Max: maxBackoff}.After(h.unanswered)), h.unanswered+1
		clear(h.futile)
	default:
		h.skipUntil = now.Add(unsentBackoff)
		clear(h.futile)
	}
}

// awaitStart counts a PC as coming while it may not work yet, so that no further PC is woken in its place.
func (w *Waker) awaitStart(ctx context.Context, pc *Notice) {
	for range maxStartDelay / (startTime / 2) {
		if !await.Sleep(ctx, startTime/2) {
			return
		}
		attempt, cancel := context.WithTimeout(ctx, greetTimeout)
		reply, err := w.greet(attempt, pc)
		cancel()
		if err != nil || !reply.GetWaiting() {
			return
		}
		w.mu.Lock()
		w.history[pc.Agent].comingUntil = wallClock().Add(startTime)
		w.mu.Unlock()
	}
}

func (w *Waker) sendThrough(ctx context.Context, via peer.Member, pc *Notice) error {
	if via.ID == w.o.Board.self {
		return w.sendFor(pc.envelope.ToProto())
	}
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	conn, err := w.o.Dial(via.Address, via.ID)
	if err == nil {
		_, err = gridv1.NewWakeupClient(conn).Send(ctx, &gridv1.SendPacketRequest{Notice: pc.envelope.ToProto()})
	}
	return err
}

func (w *Waker) sendFor(notice *gridv1.Envelope) error {
	newest, err := w.o.Board.add(notice)
	if err != nil {
		return err
	}
	return w.relay.send(newest, time.Now())
}

// greetUntil reports whether the PC answers before the deadline.
func (w *Waker) greetUntil(ctx context.Context, pc *Notice, deadline time.Time) bool {
	for ctx.Err() == nil && time.Now().Before(deadline) {
		attempt, cancel := context.WithTimeout(ctx, greetTimeout)
		_, err := w.greet(attempt, pc)
		if err != nil {
			<-attempt.Done()
		}
		cancel()
		if err == nil {
			return true
		}
	}
	return false
}

// greet calls a PC once. It may have come back with another address.
func (w *Waker) greet(ctx context.Context, pc *Notice) (reply *gridv1.GreetReply, err error) {
	address, members := pc.Address.String(), w.o.Members()
	if i := slices.IndexFunc(members, func(m peer.Member) bool { return m.ID == pc.Agent }); i >= 0 {
		address = members[i].Address
	}
	err = w.o.CallOnce(address, pc.Agent, func(conn grpc.ClientConnInterface) (err error) {
		reply, err = gridv1.NewWakeupClient(conn).Greet(ctx, &gridv1.GreetRequest{Address: w.o.Board.o.Address()})
		return err
	})
	return reply, err
}

// Send implements gridv1.WakeupServer.
func (w *Waker) Send(ctx context.Context, req *gridv1.SendPacketRequest) (*gridv1.SendPacketReply, error) {
	if _, err := rpc.Allow(ctx, gridv1.Wakeup_Send_FullMethodName); err != nil {
		return nil, err
	}
	return &gridv1.SendPacketReply{}, w.sendFor(req.GetNotice())
}

// Greet implements gridv1.WakeupServer.
func (w *Waker) Greet(ctx context.Context, req *gridv1.GreetRequest) (*gridv1.GreetReply, error) {
	if _, err := rpc.Allow(ctx, gridv1.Wakeup_Greet_FullMethodName); err != nil {
		return nil, err
	}
	waiting, err := w.o.Greeted(ctx, req.GetAddress())
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	// The caller counts in the same way: from the first reply (see remember), and from each reply with waiting set (see awaitStart).
	if now := wallClock(); waiting || !isPending(now, w.awaitedUntil, startTime) {
		w.awaitedUntil = now.Add(startTime)
	}
	return &gridv1.GreetReply{Waiting: waiting}, nil
}
