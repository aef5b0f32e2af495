package records

import (
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// listedPerMessage keeps the messages of a listing small, so that a slow link is not mistaken for a stall.
const listedPerMessage = 512

// listing collects the records that a store has added after a sequence.
type listing struct {
	after uint64
	ids   []jobs.Digest
	// newest is the highest sequence in the listing. Unlike the store's own, it does not change with records that the caller may not read.
	newest uint64
}

func (l *listing) add(id jobs.Digest, sequence uint64) {
	if sequence > l.after {
		l.ids, l.newest = append(l.ids, id), max(l.newest, sequence)
	}
}

// mayRead reports whether a caller may read a job's records. job may be nil.
func mayRead(who identity.Caller, job *liveJob) bool {
	return job != nil && (who.Role != peer.Submitter || job.Manifest.Submitter == who.ID)
}

// sendListing answers a Pull that has a Listing.
func (s *Store) sendListing(who identity.Caller, scope Scope, req *gridv1.Listing, send func(*gridv1.PullReply) error) error {
	after := s.cursors.decode(req.GetCursor())
	l := &listing{after: after, newest: after}
	switch {
	case req.GetReportedJobs() && who.Role != peer.Coordinator:
		return jobs.Errorf(jobs.Denied, "the role %s may not list the jobs that have new reports", who.Role)
	case req.GetReportedJobs():
		s.listReportedJobs(l)
	case scope.Reports:
		s.listReports(l, who, scope.Shard)
	default:
		if err := s.listJobs(l, who, req.GetJobs()); err != nil {
			return err
		}
	}
	for part := range slices.Chunk(l.ids, listedPerMessage) {
		if err := send(&gridv1.PullReply{Ids: DigestsToProto(part)}); err != nil {
			return err
		}
	}
	if l.newest == after {
		return nil
	}
	return send(&gridv1.PullReply{Cursor: s.cursors.encode(l.newest)})
}

// listReports lists a shard's reports by their IDs, because the order of their arrival would show when each PC has worked.
func (s *Store) listReports(l *listing, who identity.Caller, shard jobs.ShardID) {
	s.mu.Lock()
	if job := s.jobs[shard.Job]; mayRead(who, job) {
		for id, sequence := range s.reportsOf(job, shard.Shard) {
			l.add(id, sequence)
		}
	}
	s.mu.Unlock()
	slices.SortFunc(l.ids, jobs.Digest.Compare)
}

// listJobs lists the manifests of the selected jobs, each followed by its statements. A nil filter selects all jobs.
func (s *Store) listJobs(l *listing, who identity.Caller, selection *gridv1.JobFilter) error {
	filter, err := jobFilterFromProto(selection)
	if err != nil {
		return err
	}
	now := s.o.Wall()
	s.mu.Lock()
	defer s.mu.Unlock()
	selected := slices.DeleteFunc(slices.Clone(s.byAge), func(job *liveJob) bool { return !mayRead(who, job) })
	if selection != nil {
		selected = filter.apply(selected, now)
	}
	common := s.scopes[Scope{}]
	for _, job := range selected {
		l.add(jobs.Digest(job.ID), common.ids[jobs.Digest(job.ID)])
		if selection.GetManifestsOnly() {
			continue
		}
		for _, id := range job.statements {
			l.add(id, common.ids[id])
		}
	}
	return nil
}

// listReportedJobs lists a job once for each of its shards that has new reports.
func (s *Store) listReportedJobs(l *listing) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for scope, ids := range s.scopes {
		if scope.Reports {
			l.add(jobs.Digest(scope.Shard.Job), ids.newest)
		}
	}
}
