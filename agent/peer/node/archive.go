package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

const (
	// archiveEvery is how often a peer syncs its archive, and delivers late reports.
	archiveEvery = 5 * time.Minute
	// cutOffAfter is the time without a sync in the coordinator's part of the network after which a peer may have missed whole jobs.
	cutOffAfter = 2*spreadEvery + spreadEvery/2
	// archiveStepTimeout keeps one peer from blocking keepArchive. The next step continues where this one has stopped.
	archiveStepTimeout = 10 * time.Minute
)

// jobsErrand is the sync of manifests and statements with a peer.
var jobsErrand = errand{records.Scope{}, records.Both}

// syncedJobs tells keepArchive of a peer that has just answered a sync, and whose connection is therefore open.
func (n *Node) syncedJobs(with peer.Member) {
	select {
	case n.synced <- with:
	default:
	}
}

// MayLackArchivedJobs reports whether this peer has yet to catch up with the archives of others after an absence.
func (n *Node) MayLackArchivedJobs() bool { return n.absences.Load() > 0 && len(n.syncPeers()) > 0 }

// doubtJob makes the spreader ask its informants at once about an old job that this peer has just learned. Its source may have been
// away too, and the job may be among the archived ones that this peer lacks.
func (n *Node) doubtJob(id jobs.JobID) {
	if n.absences.Load() == 0 || !n.Store.IsRunnable(id) {
		return
	}
	if job, err := n.Store.Job(id); err == nil && n.gridTime().Sub(job.Manifest.Created) > time.Minute {
		await.Wake(n.doubts)
	}
}

// keepArchive fetches the archived jobs that this peer has missed, from one peer at a time. After an absence it asks several in
// turn, because some have been away too.
func (n *Node) keepArchive(ctx context.Context) {
	late := lateReports{node: n}
	var due, inTouch time.Time
	for {
		var sources []peer.Member
		select {
		case <-ctx.Done():
			return
		case with := <-n.synced:
			sources = []peer.Member{with}
		}
		if slices.ContainsFunc(n.Members(), func(m peer.Member) bool { return m.Role == peer.Coordinator }) {
			if time.Since(inTouch) > cutOffAfter {
				n.absences.Add(1)
			}
			inTouch = time.Now()
		}
		absences := n.absences.Load()
		if absences > 0 {
			sources = append(sources, informants(n.syncPeers())...)
		} else if time.Now().Before(due) {
			continue
		}
		if n.syncArchives(ctx, sources) {
			n.absences.Add(-absences)
		}
		if err := late.deliver(ctx); err != nil && ctx.Err() == nil {
			n.log.Info("cannot deliver late reports", "err", err)
		}
		due = time.Now().Add(archiveEvery)
	}
}

// syncArchives syncs with each source in turn. It returns false if all have failed.
func (n *Node) syncArchives(ctx context.Context, sources []peer.Member) bool {
	ok := false
	for _, m := range sources {
		err := n.syncArchive(ctx, m)
		if ok = ok || err == nil; err != nil && ctx.Err() == nil {
			n.log.Info("cannot sync the archive", "peer", m.ID, "err", err)
		}
	}
	return ok
}

func (n *Node) syncArchive(ctx context.Context, with peer.Member) error {
	ctx, cancel := withArchiveTimeout(ctx)
	defer cancel()
	conn, err := n.Dialer.Conn(with.Address, with.ID)
	if err != nil {
		return err
	}
	return n.Store.SyncArchive(ctx, conn)
}

// withArchiveTimeout cancels after archiveStepTimeout. A deadline would exempt the last seconds from the owner's limit.
func withArchiveTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(archiveStepTimeout, cancel)
	return ctx, func() {
		timer.Stop()
		cancel()
	}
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
