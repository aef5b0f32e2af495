package archive

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxTally bounds a tally's payload, so that it fits into a batch beside its job's manifest.
const maxTally = 1 << 20

// DecodeTally decodes the payload of a tally.
func DecodeTally(payload []byte) (*gridv1.Tally, error) {
	if len(payload) > maxTally {
		return nil, jobs.Errorf(jobs.Invalid, "tally of %d bytes, expected at most %d", len(payload), maxTally)
	}
	t := &gridv1.Tally{}
	if err := proto.Unmarshal(payload, t); err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "tally: %w", err)
	}
	_, err := jobs.JobIDFromBytes(t.GetJob())
	return t, err
}

func countedReports(t *gridv1.Tally) (sum uint64) {
	for _, shard := range t.GetShards() {
		sum += shard.GetReports()
	}
	return sum
}

// Tally returns the tally of a job, live or not, or nil.
func (a *Archive) Tally(job jobs.JobID) (*gridv1.Tally, error) {
	return read(a, func(t *tx) *gridv1.Tally { return t.tally(job) })
}

// ShardOf returns a shard's part of a tally, or nil. The tally may be nil.
func ShardOf(tally *gridv1.Tally, shard uint32) *gridv1.ShardTally {
	if all := tally.GetShards(); int(shard) < len(all) {
		return all[shard]
	}
	return nil
}

// ArchivedBy returns those of some jobs, live or not, that the coordinator had archived by a time.
func (a *Archive) ArchivedBy(list []jobs.JobID, latest time.Time) ([]jobs.JobID, error) {
	inKeyOrder := slices.SortedFunc(slices.Values(list), func(x, y jobs.JobID) int { return bytes.Compare(x[:], y[:]) })
	return readEach(a, inKeyOrder, func(t *tx, job jobs.JobID) []jobs.JobID {
		if tally := t.tally(job); tally != nil && tally.GetArchived() <= latest.Unix() {
			return []jobs.JobID{job}
		}
		return nil
	})
}

func (t *tx) tally(job jobs.JobID) *gridv1.Tally {
	return decoded(t, stored.TallyKey(job), DecodeTally)
}

func (t *tx) shardTally(shard jobs.ShardID) *gridv1.ShardTally {
	return ShardOf(t.tally(shard.Job), shard.Shard)
}

// PutTally archives a job whose manifest and end are stored, and reports whether it has kept the tally. Of two tallies, all peers
// keep the one that counts more reports, or else the one with the higher ID.
func (a *Archive) PutTally(file *stored.Tx, signed record.Envelope) (kept bool, err error) {
	tally, err := DecodeTally(signed.Payload)
	if err != nil {
		return false, err
	}
	job := jobs.JobID(tally.GetJob())
	a.used.Store(true)
	err = a.within(file, func(t *tx) {
		old := t.get(stored.TallyKey(job))
		kept = old == nil || cmp.Or(cmp.Compare(countedReports(tally), countedReports(t.tally(job))), signed.ID().Compare(old.Envelope.ID())) > 0
		if !kept {
			return
		}
		t.check(t.Put(stored.TallyKey(job), stored.Record{Envelope: signed}))
		for n, counted := range tally.GetShards() {
			t.markMismatch(jobs.ShardID{Job: job, Shard: uint32(n)}, counted)
		}
		t.indexJob(job)
	})
	return kept, err
}

// IsKeeper reports whether an agent is among the keepers of a shard's tally.
func IsKeeper(keepers [][]byte, agent jobs.AgentID) bool {
	return slices.ContainsFunc(keepers, func(id []byte) bool { return bytes.Equal(id, agent[:]) })
}
