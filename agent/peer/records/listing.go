package records

import (
	"cmp"
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/agent/peer/records/internal/stored"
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

// visibleTo returns the submitters whose jobs a caller may read.
func visibleTo(who identity.Caller) archive.Submitters {
	if who.Role == peer.Submitter {
		return archive.Submitters(who.ID)
	}
	return archive.Submitters{}
}

// mayRead reports whether a job is live, and a caller may read its records.
func (q Query) mayRead(who identity.Caller, job jobs.JobID) (bool, error) {
	places, err := q.locate([]jobs.Digest{jobs.Digest(job)})
	return len(places) > 0 && places[0].Key == stored.ManifestKey(job) && visibleTo(who).Includes(places[0].Submitter), err
}

// sendListing answers a Pull that has a Listing.
func (s *Store) sendListing(who identity.Caller, scope Scope, req *gridv1.Listing, send func(*gridv1.PullReply) error) error {
	after := s.cursors.decode(req.GetCursor())
	l := &listing{after: after, newest: after}
	if err := s.Query().list(l, who, scope, req.GetJobs()); err != nil {
		return err
	}
	for part := range slices.Chunk(l.ids, listedPerMessage) {
		if err := send(&gridv1.PullReply{Ids: jobs.IDsToProto(part)}); err != nil {
			return err
		}
	}
	if l.newest == after {
		return nil
	}
	return send(&gridv1.PullReply{Cursor: s.cursors.encode(l.newest)})
}

func (q Query) list(l *listing, who identity.Caller, scope Scope, selection *gridv1.JobFilter) error {
	if scope.Reports {
		return q.listReports(l, who, scope)
	}
	return q.listJobs(l, who, selection)
}

// listReports lists a shard's reports by their IDs, because the order of their arrival would show when each PC has worked.
func (q Query) listReports(l *listing, who identity.Caller, scope Scope) (err error) {
	if allowed, err := q.mayRead(who, scope.Shard.Job); !allowed {
		return err
	}
	isUnarchived := q.s.unarchived.withScope(scope, func(listed *scopeIDs) {
		for id, sequence := range listed.sequences() {
			l.add(id, sequence)
		}
	})
	if !isUnarchived { // Its reports have no sequences.
		l.ids, err = q.s.archive.ReportIDs(scope.Shard)
	}
	slices.SortFunc(l.ids, jobs.Digest.Compare)
	return err
}

// listJobs lists the manifests of the selected jobs, each followed by its statements. A nil filter selects up to MaxJobs, which
// is all that a client can store.
func (q Query) listJobs(l *listing, who identity.Caller, selection *gridv1.JobFilter) error {
	filter, err := jobFilterFromProto(selection)
	if err != nil {
		return err
	}
	of := visibleTo(who)
	selected, sequences := q.s.unarchived.snapshot(of)
	if selection != nil {
		selected, err = q.selectJobs(selected, of, filter)
	} else if sequences.newest(of) > l.after {
		err = q.listArchive(l, of, sequences, selected)
	}
	if err != nil {
		return err
	}
	for _, job := range selected {
		listed := job.records
		if selection.GetManifestsOnly() {
			listed = listed[:1]
		}
		for _, r := range listed {
			l.add(r.id, cmp.Or(r.sequence, sequences.of(job.Manifest.Submitter)))
		}
	}
	return nil
}

// listArchive lists as many archived jobs as fit beside a snapshot of the unarchived ones, which may have been archived since.
func (q Query) listArchive(l *listing, of archive.Submitters, sequences archiveSequences, snapshot []*summary) error {
	inSnapshot := make(map[jobs.JobID]bool, len(snapshot))
	for _, job := range snapshot {
		inSnapshot[job.ID] = true
	}
	places, err := q.s.archive.NewestPlaces(of, MaxJobs-len(snapshot))
	for _, p := range places {
		if !inSnapshot[p.Key.Job()] {
			l.add(p.Key.ID(), sequences.of(p.Submitter))
		}
	}
	return err
}
