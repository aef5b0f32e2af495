package node

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// archiveEvery is how often a peer syncs its archive, and delivers late reports.
	archiveEvery = 5 * time.Minute
	// archiveStepTimeout keeps one peer from holding up that work. The next step continues where this one has stopped.
	archiveStepTimeout = 10 * time.Minute
)

func (n *Node) sharesNoArchive(with peer.Member) bool {
	return min(with.Revision, cmp.Or(n.o.Network.Revision, peer.Revision)) < peer.RevisionArchive
}

// jobsErrand returns the sync of manifests and statements with a peer.
func (n *Node) jobsErrand(with peer.Member) errand {
	return errand{records.Scope{Unarchived: !n.sharesNoArchive(with)}, records.Both}
}

// syncedJobs tells keepArchive of a peer that has just answered a sync, and whose connection is therefore open.
func (n *Node) syncedJobs(with peer.Member) {
	select {
	case n.synced <- with:
	default:
	}
}

// keepArchive fetches the archived jobs that this peer has missed, from one peer at a time. After an absence it asks several in
// turn, because some have been away too.
func (n *Node) keepArchive(ctx context.Context) {
	n.archiveIsStale.Store(true)
	var due time.Time
	for {
		var sources []peer.Member
		select {
		case <-ctx.Done():
			return
		case with := <-n.synced:
			sources = []peer.Member{with}
		}
		if n.archiveIsStale.Swap(false) {
			others := slices.DeleteFunc(n.others(), n.sharesNoArchive)
			rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
			sources = append(sources, informants(others)...)
		} else if time.Now().Before(due) || n.sharesNoArchive(sources[0]) {
			continue
		}
		for _, m := range slices.DeleteFunc(sources, n.sharesNoArchive) {
			if err := n.syncArchive(ctx, m); err != nil && ctx.Err() == nil {
				n.log.Info("cannot sync the archive", "peer", m.ID, "err", err)
			}
		}
		if err := n.deliverLateReports(ctx); err != nil && ctx.Err() == nil {
			n.log.Info("cannot deliver late reports", "err", err)
		}
		due = time.Now().Add(archiveEvery)
	}
}

func (n *Node) syncArchive(ctx context.Context, with peer.Member) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(archiveStepTimeout, cancel).Stop() // A deadline would exempt the last seconds from the owner's limit.
	conn, err := n.Dialer.Conn(with.Address, with.ID)
	if err != nil {
		return err
	}
	return n.Store.SyncArchive(ctx, conn)
}

// deliverLateReports has the reports counted that this agent stores and their job's tally lacks.
func (n *Node) deliverLateReports(ctx context.Context) error {
	shards, err := n.Store.MismatchedShards()
	members := n.Members()
	i := slices.IndexFunc(members, func(m peer.Member) bool { return m.Role == peer.Coordinator && !n.sharesNoArchive(m) })
	if err != nil || len(shards) == 0 || i < 0 || !n.isAgent() {
		return err
	}
	coordinator := members[i]
	if err := n.syncArchive(ctx, coordinator); err != nil { // It may have recounted already.
		return err
	}
	if shards, err = n.Store.MismatchedShards(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(archiveStepTimeout, cancel).Stop()
	d := lateDelivery{node: n, members: members, failed: map[jobs.AgentID]error{}}
	for _, shard := range shards {
		if !d.giveToStewards(ctx, shard) {
			continue
		}
		if err := n.requestRecount(ctx, coordinator, shard.Job); err != nil {
			return err
		}
	}
	return errors.Join(slices.Collect(maps.Values(d.failed))...)
}

// lateDelivery is one call of deliverLateReports.
type lateDelivery struct {
	node    *Node
	members []peer.Member
	failed  map[jobs.AgentID]error // these peers are not called again
}

// giveToStewards fetches a shard's counted reports from its keepers. If this agent then has more than were counted, it gives all
// of them to the current stewards, and returns true.
func (d lateDelivery) giveToStewards(ctx context.Context, shard jobs.ShardID) bool {
	store, scope := d.node.Store, records.Scope{Shard: shard, Reports: true}
	tally := store.ShardTally(shard)
	if tally.GetReports() > 0 && !d.syncWithEach(ctx, records.Keepers(tally.GetKeepers(), d.members), scope) {
		return false
	}
	return uint64(len(store.IDs(scope))) > tally.GetReports() && d.syncWithEach(ctx, peer.Stewards(shard, d.members), scope)
}

// syncWithEach reports whether this agent now has the same reports as any of the peers, which may include itself.
func (d lateDelivery) syncWithEach(ctx context.Context, peers []peer.Member, scope records.Scope) (ok bool) {
	for _, m := range peers {
		if m.ID != d.node.ID() && d.failed[m.ID] == nil {
			_, d.failed[m.ID] = d.node.sync(ctx, m, errand{scope, records.Both})
		}
		ok = ok || d.failed[m.ID] == nil
	}
	return ok
}

func (n *Node) requestRecount(ctx context.Context, coordinator peer.Member, job jobs.JobID) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	conn, err := n.Dialer.Conn(coordinator.Address, coordinator.ID)
	if err == nil {
		_, err = gridv1.NewArchiverClient(conn).Recount(ctx, &gridv1.RecountRequest{Job: job[:]})
	}
	return err
}

// archivedWithOldBlobs returns the archived jobs whose blobs are still here, and can go.
func (n *Node) archivedWithOldBlobs() []jobs.JobID {
	return slices.DeleteFunc(n.jobsWithBlobs(), func(job jobs.JobID) bool { return !n.Store.MayDeleteBlobs(job, n.o.Wall()) })
}

func (n *Node) jobsWithBlobs() []jobs.JobID {
	found := map[jobs.JobID]bool{}
	for _, kept := range n.Blobs.List() {
		for _, claim := range kept.Claims {
			found[claim.Job] = true
		}
	}
	return slices.Collect(maps.Keys(found))
}
