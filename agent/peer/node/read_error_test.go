package node

import (
	"errors"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestAReadErrorDeletesNoBlobs(t *testing.T) {
	inPool(t, func(p *pool) {
		n, err := p.open(1, p.folder())
		p.must(err)
		defer n.Close()
		archived := p.jobWithPack(n)
		_, running := p.job() // With it, the store is known not to be empty.
		operator := p.authority.Role(peer.Operator, "it")
		cancel := records.WithChains{Chains: [][][]byte{operator.Chain}}
		cancel.Envelope = record.Sign(record.TypeCancel, (&record.Cancel{Job: archived}).Encode(), operator.Key)
		tally, err := records.SignTally(&gridv1.Tally{Job: archived[:], Archived: time.Now().Unix(), Shards: []*gridv1.ShardTally{{}}}, p.authority.Role(peer.Coordinator, ""))
		p.must(err)
		if _, refused, err := n.Store.Add(p.t.Context(), []records.WithChains{running, cancel, tally}, false); err != nil || len(refused) > 0 {
			p.t.Fatal(refused, err)
		}
		p.must(n.Store.Close())
		p.must(n.forgetOrphans())
		if len(n.Blobs.List()) != 1 || n.replicator.Policy.Released(archived, jobs.Digest{1}) {
			t.Errorf("the pack is deleted or released: %v", n.Blobs.List())
		}
		if _, err := n.ReadStatus(); !errors.Is(err, records.ErrRead) {
			t.Errorf("status: %v", err)
		}
	})
}
