package agent

import (
	"cmp"
	"context"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
)

const (
	// maxEnds bounds the ends that wait to be passed on. What is above it others learn when they compare
	// records, a minute or so later.
	maxEnds = 256
	// maxTold bounds the calls at once, and tellTimeout each of them: a peer that hangs holds up few others.
	maxTold     = 16
	tellTimeout = 5 * time.Second
	// sweepDelay is how long after a job's end the steward drops its leases. One sweep then covers many short jobs.
	sweepDelay = 30 * time.Second
)

// onEnd queues a cancel, seal, control or stop record that is new here.
func (a *Agent) onEnd(c records.Change) {
	select {
	case a.ends <- c:
	default:
	}
}

// passEndsOn tells of jobs that were cancelled or sealed those who hold units of them from this agent, and those
// who lend the same shards, so that the units end within seconds and not when records are next compared. Afterwards it has
// the steward free its state of those jobs.
func (a *Agent) passEndsOn(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	slots := make(chan struct{}, maxTold)
	handleEnds(ctx, a.ends, a.steward.Sweep, func(c records.Change) {
		offer, to, err := a.circleOf(c)
		if err != nil && jobs.KindOf(err) != jobs.NotFound {
			a.log.Warn("cannot announce a change of a job; peers get it with their next sync", "job", c.Job, "err", err)
		}
		for _, m := range to {
			select {
			case <-ctx.Done():
				return
			case slots <- struct{}{}:
			}
			calls.Go(func() {
				a.passOn(ctx, m, offer)
				<-slots
			})
		}
	})
}

// handleEnds calls notify for each change until ctx ends, and sweep a while later. No change is queued then, because notify needs
// the leases that sweep drops.
func handleEnds(ctx context.Context, ends <-chan records.Change, sweep func(), notify func(records.Change)) {
	var due <-chan time.Time // nil: no sweep is scheduled
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-ends:
			if notify(c); due == nil {
				due = time.After(sweepDelay)
			}
		case <-due:
			if due = nil; len(ends) == 0 { // Otherwise the next change schedules it again.
				sweep()
			}
		}
	}
}

// circleOf returns a change's record and the peers to send it to.
func (a *Agent) circleOf(c records.Change) (records.WithChains, []peer.Member, error) {
	job, err := a.node.Store.Job(c.Job)
	if err != nil {
		return records.WithChains{}, nil, err
	}
	offer, err := a.node.Store.Get(cmp.Or(c.Ended, c.Control))
	if err != nil {
		return records.WithChains{}, nil, err
	}
	return offer, a.steward.Circle(job), nil
}

func (a *Agent) passOn(ctx context.Context, m peer.Member, offer records.WithChains) {
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	conn, err := a.node.Dialer.Conn(m.Address, m.ID)
	var refused []records.Refusal
	if err == nil {
		refused, err = records.Push(ctx, conn, []records.WithChains{offer}, false)
	}
	if err == nil && len(refused) > 0 {
		err = jobs.Errorf(jobs.Denied, "refused: %s", refused[0].Reason)
	}
	if err != nil {
		a.log.Info("cannot notify an agent of a job's change; it will sync later", "agent", m.ID, "err", err)
	}
}
