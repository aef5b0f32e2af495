package throughput_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestEndedJobIsPolledOnlyAfterNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t)
		job := p.Admit("one", nil)
		var polls atomic.Int32
		var offline atomic.Uint64
		var lateReport, listingFails atomic.Bool
		p.Answer = func(_ jobs.AgentID, _ string, request any) (proto.Message, error) {
			switch pull, isListing := request.(*gridv1.PullRequest); {
			case !isListing:
				polls.Add(1)
				return &gridv1.SummaryReply{Sealed: 10, Offline: offline.Load()}, nil
			case listingFails.Swap(false):
				return nil, jobs.Errorf(jobs.Unavailable, "off")
			case lateReport.Swap(false), pull.GetListing().GetCursor() == nil:
				return &gridv1.PullReply{Ids: [][]byte{job.ID[:]}, Cursor: []byte{1}}, nil
			}
			return &gridv1.PullReply{Cursor: []byte{1}}, nil
		}
		expect := func(subject string, within time.Duration, want int32) {
			polls.Store(0)
			if time.Sleep(within); polls.Load() != want {
				t.Errorf("%s: %d polls in %s, expected %d", subject, polls.Load(), within, want)
			}
		}
		defer p.start(nil)()
		time.Sleep(time.Second)
		expect("released stewards", time.Hour, 6)
		agents := p.Agents()
		for i := range agents {
			agents[i].Revision = peer.RevisionListing
		}
		p.SetAgents(agents)
		expect("the first listing", time.Hour, 1)
		expect("settled", time.Hour, 0)
		lateReport.Store(true)
		expect("a late report", time.Hour, 1)
		listingFails.Store(true)
		expect("a failed listing", time.Hour, 1)
		p.SetAgents(peer.Stewards(jobs.ShardID{Job: job.ID}, p.Members())[1:])
		expect("another steward, and its first listing", time.Hour, 2)
		expect("a long time", 7*time.Hour, 1)
		offline.Store(1)
		lateReport.Store(true)
		expect("reports on sleeping PCs", time.Hour, 6)
	})
}
