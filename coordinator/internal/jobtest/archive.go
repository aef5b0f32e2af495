package jobtest

import (
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// Archive cancels a job, and stores and returns its tally.
func (p *Pool) Archive(id jobs.JobID, shards ...*gridv1.ShardTally) *gridv1.Tally {
	p.t.Helper()
	p.Cancel(id)
	tally := &gridv1.Tally{Job: id[:], Archived: time.Now().Unix(), Shards: shards}
	offer, err := records.SignTally(tally, p.coordinator)
	testenv.Check(p.t, err)
	p.add(offer.Envelope, p.coordinator)
	return tally
}

// UnreadableStore returns a store in which every lookup in the archive fails.
func UnreadableStore(t testing.TB) *records.Store {
	t.Helper()
	p := NewPool(t, 0)
	p.Archive(p.Admit("archived", nil).ID, &gridv1.ShardTally{})
	testenv.Check(t, p.Store.Close())
	return p.Store
}
