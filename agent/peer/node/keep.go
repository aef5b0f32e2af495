package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/gossip"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/backoff"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// settleTime is when records are compared for the second time after joining, and how long a peer must be alone
	// to count as reachable.
	settleTime = 30 * time.Second
	// reachEvery is how soon a peer that nobody could dial back asks again, twice as long after each time that this was
	// so; reachAgain, how often a reachable one makes sure.
	reachEvery = 5 * time.Second
	// listedAgain is how soon a peer asks again that others reach and do not see in the pool, and maxUnlisted how often in a
	// row that may be so: gossip gets round sooner. It rejoins at most once in outcastEvery, should that not help.
	listedAgain  = time.Minute
	maxUnlisted  = 3
	outcastEvery = time.Hour
	// lookEvery is how often a peer that sees nobody looks for others: the first dial back makes it count.
	lookEvery  = 200 * time.Millisecond
	reachAgain = 10 * time.Minute
	sweepEvery = records.SweepEvery
	// callTimeout bounds the small calls below.
	callTimeout = 10 * time.Second
	// maxLearning bounds the unknown jobs that are fetched at once.
	maxLearning = 4
)

// every calls f at once and then as often as it says, until ctx ends.
func every(ctx context.Context, f func() time.Duration) { everyOrWhen(ctx, nil, f) }

// everyOrWhen is every, but a signal on wake ends the wait early.
func everyOrWhen(ctx context.Context, wake <-chan struct{}, f func() time.Duration) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-wake:
		}
		if ctx.Err() != nil {
			return
		}
		timer.Reset(f())
	}
}

// keepReachable asks peers to dial back and says in gossip whether one could. A peer that nobody can dial
// keeps no ledgers and no blobs of others. Who is alone for a while, and has tried the addresses that it knows, counts as
// reachable: there is nobody to ask and nobody to mislead, and a pool of one must be able to work without its coordinator. A
// laptop that has met nobody since its start or its last sleep does not, see mayBeAway.
//
// Those who dial back also say whether they see this peer in the pool. Who holds the gossip key can make it look dead for
// good, see package gossip: then WhileHere makes it rejoin.
func (n *Node) keepReachable(ctx context.Context) {
	begun := time.Now()
	alone := begun
	failures, unlisted := 0, 0 // in a row
	greeted := false
	everyOrWhen(ctx, n.reachNow, func() time.Duration {
		if n.reachAnew.Swap(false) {
			failures = 0
		}
		others := n.others()
		if len(others) == 0 {
			if time.Since(alone) < settleTime || !n.searched.Load() {
				return lookEvery
			}
			if n.Behind() {
				n.setReachable(false)
				n.unreachable.Store(new("this laptop has reached no peer, and starts no units until it does"))
				return reachEvery
			}
			n.setReachable(true)
			n.unreachable.Store(nil)
			return reachEvery
		}
		alone = time.Now()
		reply, known := n.reachable(ctx, others)
		switch {
		case reply != nil:
			failures = 0
			n.setReachable(true)
			if !greeted {
				n.greet(ctx, n.others())
				greeted = true
			}
		case known:
			if failures++; failures > 1 { // those three may all be in another network
				n.setReachable(false)
			}
		}
		if !reply.GetUnlisted() {
			unlisted = 0
		} else if unlisted++; unlisted < maxUnlisted || time.Since(begun) < outcastEvery {
			return backoff.Jitter(listedAgain)
		} else if !n.outcast.Swap(true) {
			n.log.Warn("peers can reach this node but do not list it as a member; rejoining", "asked", unlisted)
		}
		if reply != nil {
			return backoff.Jitter(reachAgain)
		}
		return backoff.Jitter(backoff.Doubling{First: reachEvery, Max: reachAgain}.After(failures))
	})
}

// mayBeAway reports whether this is a laptop that has known other agents. Where it finds nobody it is most likely at home while
// they go on: as its own steward it would run what they have done, or what was cancelled (P5). A PC that stays in the office
// and finds nobody is the only one that is on.
func (n *Node) mayBeAway() bool {
	if n.Identity().Caller().Class != peer.Laptop {
		return false
	}
	known, err := LoadPeers(n.dir) // keepJoined tells of an error
	return err != nil || n.hasFile(peersFile+damagedSuffix) ||
		slices.ContainsFunc(known, func(a string) bool { return !slices.Contains(n.grid.Load().Coordinators, a) })
}

// reachable asks up to three random peers, and returns what the first said that reached this one; nil: none did. What those
// do not say who are not there or too busy is not known.
func (n *Node) reachable(ctx context.Context, others []peer.Member) (reply *gridv1.DialBackReply, known bool) {
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	for _, m := range others[:min(len(others), 3)] {
		reply, err := n.askDialBack(ctx, m)
		if err == nil {
			n.unreachable.Store(nil)
			return reply, true
		}
		why := fmt.Sprintf("%s: %s", m.ID.Short(), err)
		n.unreachable.Store(&why)
		kind := jobs.KindOf(err)
		known = known || kind == jobs.NotFound || kind == jobs.Denied
		n.log.Info("a peer did not dial back", "peer", m.ID, "err", err, "hint", jobs.HintOf(err))
	}
	return nil, known
}

func (n *Node) askDialBack(ctx context.Context, m peer.Member) (*gridv1.DialBackReply, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return n.Ask(ctx, m, gridv1.NewMembersClient, gridv1.MembersClient.DialBack, &gridv1.DialBackRequest{Address: n.Address()})
}

// setReachable records a verdict on whether peers can call this one. A single failed dial-back is not a verdict.
func (n *Node) setReachable(reachable bool) {
	n.knownUnreachable.Store(!reachable)
	n.update(func(s *gossip.State) { s.Reachable = reachable })
}

func (n *Node) update(change func(*gossip.State)) {
	if err := n.gossip.Load().Update(change); err != nil && !errors.Is(err, net.ErrClosed) {
		n.log.Warn("cannot update this node's gossip metadata", "err", err)
	}
}

// keepSwept forgets jobs that are past their time, and removes the blobs of those that the store has deleted, or
// that have been cancelled or sealed for a while. Blobs that could not be removed are tried again. While this
// machine's clock is off nothing is forgotten.
func (n *Node) keepSwept(ctx context.Context) {
	var late []jobs.JobID
	everyOrWhen(ctx, n.sweepNow, func() time.Duration {
		n.see()
		if n.Clock().Off {
			return sweepEvery
		}
		ended, free, err := n.Store.Sweep(n.o.Wall())
		archived, readErr := n.Store.Query().WithDeletableBlobs(n.jobsWithBlobs(), n.o.Wall())
		err = errors.Join(err, readErr)
		ended, free = append(ended, archived...), append(free, late...)
		late = nil
		if deleteErr := n.deleteBlobsOf(slices.Concat(free, archived)); deleteErr != nil {
			late, err = free, errors.Join(err, deleteErr)
		}
		if err != nil {
			n.log.Warn("cannot delete finished jobs", "err", err)
		}
		if len(ended) > 0 {
			call(n.hooks.OnForget, ended)
		}
		return sweepEvery
	})
}

// deleteBlobsOf removes the claims of some jobs, in one pass over the blobs.
func (n *Node) deleteBlobsOf(list []jobs.JobID) error {
	if len(list) == 0 {
		return nil
	}
	listed := lists.Set(list)
	return n.Blobs.Drop(func(_ jobs.Digest, c blobs.Claim) bool { return listed[c.Job] })
}

// keepTrimmed frees the memory of ledgers that are not in use.
func (n *Node) keepTrimmed(ctx context.Context) {
	const worthCollecting = 50_000 // ledger entries, about 4 MB
	every(ctx, func() time.Duration {
		entries, err := n.Store.Trim()
		if err != nil {
			n.log.Warn("cannot check the records", "err", err)
		}
		if entries >= worthCollecting {
			debug.FreeOSMemory() // an idle process would take many minutes to return it
		}
		return records.TrimEvery
	})
}

// woken queues a wake; takeWakes looks at it.
func (n *Node) woken(w gossip.Wake) {
	select {
	case n.wakes <- w:
	default: // the jobs of those that wait will do
	}
}

// takeWakes passes wakes on. The manifest of a job that this peer does not know is fetched first, from whoever
// woke it: a few at once, since some may not answer, and each job once at a time.
func (n *Node) takeWakes(ctx context.Context) {
	var learning sync.Map // of jobs.JobID
	var work sync.WaitGroup
	for range maxLearning {
		work.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case w := <-n.wakes:
					n.takeWake(ctx, w, &learning)
				}
			}
		})
	}
	work.Wait()
}

func (n *Node) takeWake(ctx context.Context, w gossip.Wake, learning *sync.Map) {
	if _, err := n.Store.Job(w.Job); errors.Is(err, records.ErrRead) {
		n.log.Warn("woken for a job that cannot be read", "job", w.Job, "err", err)
		return
	} else if err != nil {
		if _, busy := learning.LoadOrStore(w.Job, true); busy {
			return
		}
		err := n.learn(ctx, w)
		learning.Delete(w.Job)
		if err != nil {
			n.log.Info("woken for a job that cannot be fetched", "job", w.Job, "err", err)
			return
		}
	}
	call(n.hooks.OnWake, w.Job)
}

func (n *Node) learn(ctx context.Context, w gossip.Wake) error {
	from, ok := n.Member(w.From)
	if !ok {
		return jobs.Errorf(jobs.NotFound, "it came from %s, which is not in the pool", w.From.Short())
	}
	err := n.callPeer(ctx, from, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		return n.Store.Pull(ctx, conn, records.Scope{}, jobs.Digest(w.Job))
	})
	if err != nil {
		return err
	}
	_, err = n.Store.Job(w.Job)
	return err
}

// introduce sends the manifest of a job that may still run to a peer.
func (n *Node) introduce(ctx context.Context, to grpc.ClientConnInterface, job jobs.JobID) error {
	if err := n.Store.Runnable(job); err != nil {
		return err
	}
	manifest, err := n.Store.Get(jobs.Digest(job))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	refused, err := records.Push(ctx, to, []records.WithChains{manifest}, false)
	if err == nil && len(refused) > 0 {
		return jobs.Errorf(jobs.Denied, "it refuses the job's manifest: %s", refused[0].Reason)
	}
	return err
}
