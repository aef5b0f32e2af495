package records

import (
	"maps"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// TypeTally is the payload type of a gridv1.Tally.
const TypeTally = "application/vnd.idlegrid.tally.v1"

// SignTally returns a tally as an offer.
func SignTally(t *gridv1.Tally, coordinator *identity.Identity) (WithChains, error) {
	payload, err := proto.Marshal(t)
	if err != nil {
		return WithChains{}, err
	}
	return WithChains{Record: Record{Envelope: record.Sign(TypeTally, payload, coordinator.Key)}, Chains: [][][]byte{coordinator.Chain}}, nil
}

// Keepers returns the members that a tally or summary names as keepers.
func Keepers(ids [][]byte, members []peer.Member) []peer.Member {
	return lists.Filter(members, func(m peer.Member) bool { return archive.IsKeeper(ids, m.ID) })
}

// ErrKeepersOff is the error for reading the units of an ended job while no peer can supply its reports.
var ErrKeepersOff = jobs.WithHint(jobs.Errorf(jobs.Unavailable, "the job has ended, and the PCs that keep the details of its units are out of reach"),
	"use its results folder; if those PCs are only off and have not left the grid, you can also try again later")

// requireCountedReports returns ErrKeepersOff if this store would give a reader only a part of an archived shard. The reader would take
// the other units for open.
func (q Query) requireCountedReports(who identity.Caller, scope Scope) error {
	tally, err := q.ShardTally(scope.Shard)
	if tally.GetReports() == 0 {
		return err
	}
	if allowed, err := q.mayRead(who, scope.Shard.Job); !allowed {
		return err
	}
	ids, err := q.IDs(scope)
	if err == nil && uint64(len(ids)) < tally.GetReports() {
		return ErrKeepersOff
	}
	return err
}

// CountReports returns a shard's tally with the number and checksums of its reports. It calls f like WithLedger, with the ledger of
// exactly those reports.
func (s *Store) CountReports(shard jobs.ShardID, f func(*ledger.Ledger)) (*gridv1.ShardTally, error) {
	var inLedger map[jobs.Digest]uint64
	err := s.withWholeJob(shard.Job, func(job *wholeJob) error {
		inLedger = maps.Clone(job.reports(shard.Shard).sequences())
		return job.withLedger(shard.Shard, f)
	})
	if err != nil {
		return nil, err
	}
	return s.archive.CountReports(shard, func(id jobs.Digest) bool { return inLedger[id] != 0 })
}

// Mismatch is a shard of an archived job whose stored reports differ from its tally. Some may be uncounted. Or the store has only a
// part of an author's reports, or is a keeper that lacks some.
type Mismatch struct {
	Shard           jobs.ShardID
	Stored, Counted uint64 // reports
	// OnlyWorked is set if this peer is no keeper, and has only its own reports.
	OnlyWorked bool
}

// Mismatches returns the mismatches of the live jobs.
func (s *Store) Mismatches() (found []Mismatch, err error) {
	list, settled, err := s.archive.Mismatches()
	for _, m := range list {
		found = append(found, Mismatch(m))
	}
	if len(settled) == 0 {
		return found, err
	}
	return found, s.update(s.db.Update, func(tx *stored.Tx) error { return s.archive.Settle(tx, settled) })
}
