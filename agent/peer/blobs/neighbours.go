package blobs

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// The PCs of a subnet often need a file at the same moment, when none of them has it. Before a download leaves its subnet, it
// therefore announces itself to the job's tracker there, an agent that all of them choose alike. The tracker names the agents that
// announced the same blob earlier, its predecessors, and the download waits for those. Only the first one crosses the subnet's link.
// The tracker's answer is a hint: without it, a download only costs the link another copy.
const (
	// minTracked is the size from which a blob is worth the call to the tracker.
	minTracked = 64 << 10
	// maxTrackers is how many agents are tried as the tracker.
	maxTrackers = 2
	// maxPredecessors bounds the tracker's answer.
	maxPredecessors = 8
	// A tracker keeps so many announcements, for so long.
	maxAnnouncements = 2048
	announcementTerm = 15 * time.Minute
	// A predecessor holds a Get for at most awaitTimeout, which must not look like silence, and checks for bytes at this interval.
	awaitTimeout = hedgeAfter / 2
	awaitEvery   = 20 * time.Millisecond
)

// tracker remembers the latest announcements.
type tracker struct {
	mu  sync.Mutex // guards log
	log []announcement
}

type announcement struct {
	blob   arrivalKey
	reader jobs.AgentID
	at     time.Time
}

// announce returns a reader's latest predecessors, the oldest first. A reader that tries again keeps its position, so that readers
// do not wait for each other in a circle. A circle through several trackers is ended by the time limits in download.skips.
func (t *tracker) announce(blob arrivalKey, reader jobs.AgentID) (predecessors []jobs.AgentID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.log) >= maxAnnouncements || len(t.log) > 0 && time.Since(t.log[0].at) > announcementTerm {
		t.log = t.log[1:]
	}
	position := slices.IndexFunc(t.log, func(a announcement) bool { return a.blob == blob && a.reader == reader })
	if position < 0 {
		position, t.log = len(t.log), append(t.log, announcement{blob, reader, time.Now()})
	}
	for _, a := range t.log[:position] {
		if a.blob == blob {
			predecessors = append(predecessors, a.reader)
		}
	}
	return predecessors[max(0, len(predecessors)-maxPredecessors):]
}

// Announce records that the caller downloads a blob, and returns its predecessors. The Policy is not asked, because a tracker
// need not know the job.
func (s *Service) Announce(ctx context.Context, req *gridv1.AnnounceDownloadRequest) (*gridv1.AnnounceDownloadReply, error) {
	caller, err := s.o.Allow(ctx, gridv1.Blobs_Announce_FullMethodName)
	if err != nil {
		return nil, err
	}
	if s.o.Fetcher == nil {
		return nil, jobs.Errorf(jobs.Unsupported, "this peer tracks no downloads")
	}
	job, jobErr := jobs.JobIDFromBytes(req.GetJob())
	d, err := jobs.DigestFromBytes(req.GetDigest())
	if err := errors.Join(jobErr, err); err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "announce: %w", err)
	}
	return &gridv1.AnnounceDownloadReply{Predecessors: jobs.IDsToProto(s.o.Fetcher.tracker.announce(arrivalKey{job, d}, caller.ID))}, nil
}

// awaitDownload waits while this peer downloads a blob but has no bytes after the first resume to relay. It returns an error of
// kind Exhausted if that lasts for awaitTimeout.
func (s *Service) awaitDownload(blob arrivalKey, resume int64) error {
	for began := time.Now(); s.o.Fetcher != nil; time.Sleep(awaitEvery) {
		_, isDownloading := s.o.Fetcher.tracked.Load(blob)
		if a := arrivalIn(s.o.Store, blob.job, blob.digest); !isDownloading || a != nil && a.isAheadOf(resume) {
			break
		}
		if time.Since(began) >= awaitTimeout {
			return jobs.Errorf(jobs.Exhausted, "blob %s is still on its way here; try again", short(blob.digest))
		}
	}
	return nil
}

// isWorthTracking reports whether other agents in the subnet may need a blob too. The coordinator plans an upgrade's downloads.
func (c *Client) isWorthTracking(claim Claim, b jobs.Blob) bool {
	return c.Members != nil && b.Size >= minTracked && (claim.Kind == Cached || claim.Kind == Input) && claim.Job != peer.UpgradeJob()
}

// findPredecessors announces a download, and returns its predecessors in the order in which to ask them. It leaves out PCs in
// use, and returns none if no tracker answers.
func (c *Client) findPredecessors(ctx context.Context, blob arrivalKey) (predecessors []peer.Member) {
	neighbours := slices.DeleteFunc(c.Members(), func(m peer.Member) bool { return !m.Eligible() || !c.isInSubnet(m) })
	for _, m := range c.Health.SortForReading(peer.Rank(blob.job[:], neighbours, maxTrackers)) {
		ids, err := c.announceAt(ctx, m, blob)
		if err != nil {
			continue
		}
		for _, id := range ids[:min(len(ids), maxPredecessors)] {
			if i := slices.IndexFunc(neighbours, func(m peer.Member) bool { return m.ID == id && !m.InUse() }); i >= 0 {
				predecessors = append(predecessors, neighbours[i])
			}
		}
		break
	}
	parent := max(0, len(predecessors)-1) / maxReaders // No source is then the first choice of more than maxReaders.
	return slices.Concat(predecessors[parent:], predecessors[:parent])
}

func (c *Client) announceAt(ctx context.Context, m peer.Member, blob arrivalKey) ([]jobs.AgentID, error) {
	if m.ID == c.self {
		return c.tracker.announce(blob, c.self), nil
	}
	conn, err := c.dialer.Conn(m.Address, m.ID)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(hedgeAfter, func() { c.Health.TimedOut(m.ID); cancel() }).Stop()
	reply, err := gridv1.NewBlobsClient(conn).Announce(ctx, &gridv1.AnnounceDownloadRequest{Job: blob.job[:], Digest: blob.digest[:]})
	if err != nil {
		return nil, err
	}
	return lists.TryMap(reply.GetPredecessors(), jobs.KeyIDFromBytes)
}
