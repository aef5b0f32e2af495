package node

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/plan"
)

// surveyShards updates what is known of the shards that this peer stewards, and returns those whose first steward it is.
func (r *repairer) surveyShards(ctx context.Context, withInputs bool) (mine map[jobs.ShardID]bool) {
	n := r.node
	mine = map[jobs.ShardID]bool{}
	stewarded := map[jobs.ShardID]bool{}
	for _, job := range n.Store.Jobs(true) {
		for i := range job.Manifest.Shards() {
			shard := jobs.ShardID{Job: job.ID, Shard: i}
			rank := slices.IndexFunc(r.places.Stewards(shard), n.isSelf)
			if rank < 0 {
				continue
			}
			if stewarded[shard] = true; rank == 0 {
				mine[shard] = true
			}
			s := r.learn(ctx, job, shard, withInputs && rank == 0)
			if rank == 0 && !s.first { // the previous first steward may have added copies
				for _, c := range s.blobs {
					c.asked = time.Time{}
				}
			}
			s.first = rank == 0
			maps.DeleteFunc(s.blobs, func(d jobs.Digest, _ *copies) bool { return n.Store.Fetched(job.ID, d) })
			r.survey(ctx, s)
			r.search(ctx, s)
			r.reopenLost(shard, s)
		}
	}
	for shard := range r.shards {
		if !mine[shard] {
			n.counted.Delete(shard)
		}
		if !stewarded[shard] {
			delete(r.shards, shard)
			n.Store.SetUnavailable(shard, nil)
		}
	}
	return mine
}

// learn reads what is new: the packs of reports, and for the first shard the program and the inputs.
func (r *repairer) learn(ctx context.Context, job records.Job, shard jobs.ShardID, withInputs bool) *shardCopies {
	n := r.node
	s, known := r.shards[shard]
	if !known {
		s = &shardCopies{blobs: map[jobs.Digest]*copies{}, reports: map[jobs.Digest]bool{}}
		r.shards[shard] = s
	}
	if withInputs && shard.Shard == 0 && !s.listed {
		all, err := r.inputs(ctx, job)
		if s.listed = err == nil; err != nil {
			n.log.Debug("cannot read a job's list of inputs yet", "job", job.ID, "err", err)
		}
		for _, b := range all {
			if s.blobs[b.Digest] == nil {
				s.blobs[b.Digest] = &copies{claim: blobs.For(job.ID), blob: b, holders: r.likely(b.Digest)}
			}
		}
	}
	scope := records.Scope{Shard: shard, Reports: true}
	digest := n.Store.Digest(scope)
	if digest == s.records {
		return s
	}
	for _, id := range n.Store.IDs(scope) {
		if s.reports[id] {
			continue
		}
		report, holders, _, err := n.Store.Holders(id)
		if err != nil {
			n.log.Debug("cannot read who has a pack", "report", id, "err", err)
			continue
		}
		s.reports[id] = true
		if report.Pack.IsZero() {
			continue
		}
		c := s.blobs[report.Pack.Digest]
		if c == nil {
			c = &copies{claim: blobs.Claim{Job: job.ID, Kind: blobs.Pack}, blob: report.Pack, report: id}
		}
		c.reports = append(c.reports, id)
		for _, holder := range append(holders, report.Author) {
			c.holders = appendID(c.holders, holder)
		}
		if known { // the report is new, and its receipts are: those of a shard that was another's may be of days ago
			c.asked = time.Now()
		}
		s.blobs[report.Pack.Digest] = c
	}
	s.records = digest
	return s
}

// inputs lists the job's program and inputs, those of its list too where that is here or can be fetched.
func (r *repairer) inputs(ctx context.Context, job records.Job) ([]jobs.Blob, error) {
	n := r.node
	contents, err := plan.List(job.Manifest, func(list jobs.Blob) ([]byte, error) {
		if err := n.fetchCopy(ctx, blobs.Claim{Job: job.ID, Kind: blobs.Cached}, list); err != nil {
			return nil, err
		}
		in, _, err := n.Blobs.Open(list.Digest)
		if err != nil {
			return nil, err
		}
		defer in.Close()
		return io.ReadAll(in)
	})
	if err != nil {
		return job.Manifest.Blobs(), err
	}
	return contents.AllBlobs(), nil
}

// survey asks those who are here whether they have what they are thought to have, now and then.
func (r *repairer) survey(ctx context.Context, s *shardCopies) {
	now := time.Now()
	ask := map[jobs.AgentID][]*copies{}
	for _, c := range s.blobs {
		if !slices.ContainsFunc(c.holders, r.isHere) {
			continue
		}
		if now.Sub(c.asked) < surveyEvery {
			for _, id := range c.holders {
				if s.boots[id] != r.boots[id] { // it has restarted, perhaps with an empty disk
					ask[id] = append(ask[id], c)
				}
			}
			continue
		}
		who := c.holders
		if c.claim.Kind == blobs.Input || len(who) < peer.Copies { // others may have given it more holders
			for _, m := range peer.Holders(c.blob.Digest, r.pool, peer.Copies) {
				who = appendID(who, m.ID)
			}
		}
		for _, id := range who {
			ask[id] = append(ask[id], c)
		}
		c.asked = now
	}
	s.boots = make(map[jobs.AgentID]uint64, len(r.pool))
	for _, m := range r.pool {
		s.boots[m.ID] = r.boots[m.ID]
	}
	r.askEach(ctx, s, ask)
}

// search asks every agent for the blobs whose known holders are all gone: there may be a copy whose receipt was lost. It asks
// again when the pool has changed, at most about once in a full round.
func (r *repairer) search(ctx context.Context, s *shardCopies) {
	now := time.Now()
	ask := map[jobs.AgentID][]*copies{}
	for _, c := range s.blobs {
		age := now.Sub(c.sought)
		due := age >= surveyEvery || age >= repairEvery*9/10 && (c.unanswered || !c.lost && c.sought.Before(r.changed))
		if !due || slices.ContainsFunc(c.holders, r.isHere) {
			continue
		}
		for _, m := range r.pool {
			ask[m.ID] = append(ask[m.ID], c)
		}
		c.asked, c.sought, c.unanswered = now, now, false
	}
	r.askEach(ctx, s, ask)
}

func (r *repairer) askEach(ctx context.Context, s *shardCopies, ask map[jobs.AgentID][]*copies) {
	for _, m := range r.pool {
		for list := ask[m.ID]; len(list) > 0; list = list[min(len(list), blobs.MaxHave):] {
			if !r.ask(ctx, m, list[:min(len(list), blobs.MaxHave)]) {
				delete(s.boots, m.ID)
			}
		}
	}
}

// ask notes what one agent says of blobs of one job. Of one that does not answer all is as before.
func (r *repairer) ask(ctx context.Context, m peer.Member, list []*copies) (answered bool) {
	have := make([]bool, len(list))
	names := make([]jobs.Blob, len(list))
	for i, c := range list {
		names[i] = c.blob
		have[i] = r.node.Blobs.Vouches(c.claim.Job, c.blob.Digest)
	}
	if !r.node.isSelf(m) {
		err := context.DeadlineExceeded
		if !r.hung[m.ID] {
			have, err = r.node.Client.Have(ctx, list[0].claim.Job, names, m)
		}
		if err != nil {
			r.hung[m.ID] = errors.Is(err, context.DeadlineExceeded)
			r.node.log.Debug("cannot ask who has blobs", "peer", m.ID, "err", err)
			for _, c := range list {
				c.unanswered = true // it may be the only one that has it
			}
			return false
		}
	}
	for i, c := range list {
		c.holders = slices.DeleteFunc(c.holders, func(id jobs.AgentID) bool { return id == m.ID })
		if have[i] {
			c.holders = append(c.holders, m.ID)
		}
	}
	return true
}
