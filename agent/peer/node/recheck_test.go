package node

import (
	"slices"
	"testing"
	"time"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// A steward trusts the holders of a pack, and not the reader that reports it.
func TestRecheck(t *testing.T) {
	inOffice(t, 3, [2]int{11, 0}, func(o *office) {
		have, pack := o.report(1, []byte("pack")), jobs.DigestOf([]byte("pack"))
		o.within(5*time.Minute, "all have the pack", func() bool { return len(have()) == 3 })
		time.Sleep(time.Minute)
		conn, err := o.nodes[1].Dialer.Conn(o.nodes[0].Address(), o.nodes[0].ID())
		o.must(err)
		recheck := func(shard jobs.ShardID, packs ...[]byte) (lost int, err error) {
			reply, err := gridv1.NewReplicasClient(conn).Recheck(o.t.Context(), &gridv1.RecheckRequest{Shard: records.ShardToProto(shard), Packs: packs})
			return len(reply.GetLost()), err
		}
		shard := jobs.ShardID{Job: o.job}
		for i, want := range []int{0, 0, 1} {
			o.must(o.nodes[i].Blobs.Delete(pack))
			if lost, err := recheck(shard, pack[:], o.blob.Digest[:]); lost != want || err != nil {
				t.Errorf("with %d copies left: %d packs are lost, %v", 2-i, lost, err)
			}
		}
		for name, test := range map[string]struct {
			shard jobs.ShardID
			packs [][]byte
			kind  jobs.ErrorKind
		}{
			"unknown job":    {jobs.ShardID{Job: jobs.JobID{1}}, nil, jobs.NotFound},
			"unknown shard":  {jobs.ShardID{Job: o.job, Shard: 1}, nil, jobs.Invalid},
			"short digest":   {shard, [][]byte{{1}}, jobs.Invalid},
			"too many packs": {shard, slices.Repeat([][]byte{pack[:]}, blobs.MaxHave+1), jobs.Invalid},
		} {
			if _, err := recheck(test.shard, test.packs...); err == nil || jobs.KindOf(err) != test.kind {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
