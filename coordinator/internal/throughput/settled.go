package throughput

import (
	"context"
	"maps"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/recordfetch"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// listEvery is how often a steward is asked which jobs have new reports, at most.
	listEvery = doneEvery * gatherEvery / 2
	// settledLife is how long a shard stays settled without a poll. The poll repairs an account that could not be saved.
	settledLife = 6 * time.Hour
)

// settledShards are the shards of ended jobs whose summary changes only with a late report or a revocation. They are not polled.
// Instead, one call asks their first steward which jobs have new reports. Only gather uses this type.
type settledShards struct {
	polls    map[jobs.ShardID]settlingPoll
	listings map[jobs.AgentID]lastListing
	revoked  jobs.Digest // of the revocations under which they were polled
}

type settlingPoll struct {
	steward jobs.AgentID
	at      time.Time
}

type lastListing struct {
	cursor []byte
	at     time.Time
}

// expire unsettles the shards that were polled long ago, or before a revocation.
func (s *settledShards) expire(revoked jobs.Digest) {
	if s.polls == nil || revoked != s.revoked {
		*s = settledShards{polls: map[jobs.ShardID]settlingPoll{}, listings: map[jobs.AgentID]lastListing{}, revoked: revoked}
	}
	maps.DeleteFunc(s.polls, func(_ jobs.ShardID, p settlingPoll) bool { return time.Since(p.at) > settledLife })
	maps.DeleteFunc(s.listings, func(_ jobs.AgentID, l lastListing) bool { return time.Since(l.at) > settledLife })
}

// note records a steward's summary. accounted means that all CPU time in it was passed on.
func (s *settledShards) note(shard jobs.ShardID, steward jobs.AgentID, reply *gridv1.SummaryReply, accounted bool) {
	blobs := reply.GetBlobs()
	ended := reply.GetSealed()+reply.GetDead() > 0
	mayChange := reply.GetOffline() > 0 || blobs.GetEnough()+blobs.GetFew()+blobs.GetNone() > 0
	if ended && accounted && !mayChange {
		s.polls[shard] = settlingPoll{steward, time.Now()}
	} else {
		delete(s.polls, shard)
	}
}

// isSettled reports whether a poll of a shard would show nothing new.
func (g *Gatherer) isSettled(ctx context.Context, shard jobs.ShardID, members []peer.Member) bool {
	stewards := peer.Stewards(shard, members)
	if len(stewards) == 0 || g.silent[shard] {
		return false
	}
	first, s := stewards[0], &g.settled
	if s.polls[shard].steward != first.ID || first.Revision < peer.RevisionListing {
		return false
	}
	if time.Since(s.listings[first.ID].at) >= listEvery {
		reported, err := g.listReported(ctx, first)
		if err != nil {
			g.log.Debug("a steward does not list its new reports", "steward", first.ID, "err", err)
		}
		maps.DeleteFunc(s.polls, func(other jobs.ShardID, p settlingPoll) bool {
			return p.steward == first.ID && (err != nil || reported[other.Job])
		})
	}
	return s.polls[shard].steward == first.ID
}

// listReported returns the jobs of which a steward has added reports since its last listing.
func (g *Gatherer) listReported(ctx context.Context, steward peer.Member) (map[jobs.JobID]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	conn, err := g.o.Dial(steward.Address, steward.ID)
	if err != nil {
		return nil, err
	}
	reported, cursor, err := recordfetch.ReportedJobs(ctx, conn, g.settled.listings[steward.ID].cursor)
	if err == nil {
		g.settled.listings[steward.ID] = lastListing{cursor, time.Now()}
	}
	return reported, err
}
