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
	return job != nil && visibleTo(who).includes(job.Manifest.Submitter)
}

// submitters selects the jobs of one submitter. The zero value selects those of all.
type submitters jobs.KeyID

func (s submitters) includes(id jobs.KeyID) bool { return s == submitters{} || s == submitters(id) }

func visibleTo(who identity.Caller) submitters {
	if who.Role == peer.Submitter {
		return submitters(who.ID)
	}
	return submitters{}
}

// sendListing answers a Pull that has a Listing.
func (s *Store) sendListing(who identity.Caller, scope Scope, req *gridv1.Listing, send func(*gridv1.PullReply) error) error {
	after := s.cursors.decode(req.GetCursor())
	l := &listing{after: after, newest: after}
	if scope.Reports {
		s.listReports(l, who, scope.Shard)
	} else if err := s.listJobs(l, who, req.GetJobs()); err != nil {
		return err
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
	switch job := s.findJob(shard.Job); {
	case !mayRead(who, job):
	case job.archived: // Its reports have no sequences.
		l.ids = s.sortedIDs(Scope{Shard: shard, Reports: true})
	default:
		for id, sequence := range s.reportsOf(job, shard.Shard) {
			l.add(id, sequence)
		}
	}
	s.mu.Unlock()
	slices.SortFunc(l.ids, jobs.Digest.Compare)
}

// listJobs lists the manifests of the selected jobs, each followed by its statements. A nil filter selects up to MaxJobs, which
// is all that a released client can store.
func (s *Store) listJobs(l *listing, who identity.Caller, selection *gridv1.JobFilter) error {
	filter, err := jobFilterFromProto(selection)
	if err != nil {
		return err
	}
	of := visibleTo(who)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.viewArchive(func(a *archiveTx) error {
		selected := s.unarchivedOf(of)
		if selection != nil {
			selected = a.selectJobs(selected, of, filter)
		} else {
			for e := range a.newest(of, s.archivedToList(of, l.after, len(selected))) {
				for _, k := range a.commonKeys(e.job) {
					l.add(k.id(), s.archiveSequence(e.submitter))
				}
			}
		}
		for _, job := range selected {
			l.add(jobs.Digest(job.ID), s.sequenceOf(job, jobs.Digest(job.ID)))
			if selection.GetManifestsOnly() {
				continue
			}
			for _, id := range job.statements {
				l.add(id, s.sequenceOf(job, id))
			}
		}
		return nil
	})
}

// archivedToList returns how many archived jobs a listing of all jobs must read. The caller holds the lock.
func (s *Store) archivedToList(of submitters, after uint64, unarchivedJobs int) int {
	newest := uint64(firstSequence)
	for submitter, sequence := range s.archiveSequences {
		if of.includes(submitter) {
			newest = max(newest, sequence)
		}
	}
	if newest <= after {
		return 0
	}
	return MaxJobs - unarchivedJobs
}

// sequenceOf returns the sequence of a job's manifest or statement. The caller holds the lock.
func (s *Store) sequenceOf(job *liveJob, id jobs.Digest) uint64 {
	if job.archived {
		return s.archiveSequence(job.Manifest.Submitter)
	}
	return s.scopes[unarchived].ids[id]
}

func (s *Store) archiveSequence(submitter jobs.KeyID) uint64 {
	return max(firstSequence, s.archiveSequences[submitter])
}

// relistArchive makes the next listings include a submitter's archived jobs. The caller holds the lock.
func (s *Store) relistArchive(submitter jobs.KeyID) {
	s.cursor.sequence++
	s.archiveSequences[submitter] = s.cursor.sequence
}
