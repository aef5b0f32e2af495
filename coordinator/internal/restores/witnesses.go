package restores

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/lists"
)

const (
	// UnconfirmedHint tells the user what to do if Check keeps returning false.
	UnconfirmedHint = "if all enrolled PCs are permanently gone, the operator revokes their keys and restarts the coordinator"

	// witnesses is how many agents are asked at once, and exchangeTimeout how long they may take.
	witnesses       = 3
	exchangeTimeout = time.Second
	// confirmTimeout is how long Check waits for an agent to appear in the pool, and confirmRetry how often it looks.
	confirmTimeout = 3 * time.Second
	confirmRetry   = 200 * time.Millisecond
)

// Await names the agents that stored stamps before this start. Until one of them has returned its stamp, a restore cannot be
// ruled out. An agent that joins later knows nothing of that time.
func (d *Detector) Await(agents map[jobs.AgentID]bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.awaited = agents
}

// Check asks some agents for their stamps, so that RestoredAt is up to date. It reports whether that can be relied on for
// something that has existed since the given time: false means that it is older than this start, and that no awaited agent has
// answered yet.
func (d *Detector) Check(ctx context.Context, since time.Time) bool {
	deadline := time.Now().Add(confirmTimeout)
	for {
		d.exchange(ctx)
		d.mu.Lock()
		confirmed := len(d.awaited) == 0
		d.mu.Unlock()
		if confirmed || !since.Before(d.started) {
			return true
		}
		if time.Now().After(deadline) {
			return false
		}
		if !await.Sleep(ctx, confirmRetry) {
			return false
		}
	}
}

// exchange trades stamps with a few agents. It prefers awaited ones, then servers, and otherwise picks the same ones each time.
func (d *Detector) exchange(ctx context.Context) {
	agents := slices.DeleteFunc(slices.Clone(d.o.Members()), func(m peer.Member) bool { return m.Role != peer.Agent })
	d.mu.Lock()
	latest, awaited := d.history.Latest, d.awaited
	d.mu.Unlock()
	slices.SortFunc(agents, func(a, b peer.Member) int {
		return cmp.Or(lists.TrueFirst(a.Reachable, b.Reachable), lists.TrueFirst(awaited[a.ID], awaited[b.ID]), cmp.Compare(a.Class, b.Class), a.ID.Compare(b.ID))
	})
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, m := range agents[:min(len(agents), witnesses)] {
		calls.Go(func() {
			stamp, err := d.o.Exchange(ctx, m, latest)
			if err != nil {
				d.o.Log.Debug("cannot exchange stamps", "agent", m.ID, "err", err)
				return
			}
			d.Observe(m.ID, stamp)
		})
	}
	calls.Wait()
}
