package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// archivedPool has five agents, a coordinator that only counts requests for recounts, and a cancelled job of two shards.
type archivedPool struct {
	gridv1.UnimplementedArchiverServer
	*office
	coordinator      *Node
	shard            jobs.ShardID // the second one
	stewards, others []*Node      // of that shard
	recounts         atomic.Int64
}

func (a *archivedPool) Recount(context.Context, *gridv1.RecountRequest) (*gridv1.RecountReply, error) {
	a.recounts.Add(1)
	return &gridv1.RecountReply{}, nil
}

func inArchivedPool(t *testing.T, test func(*archivedPool)) {
	inOffice(t, 5, [2]int{11, 0}, func(o *office) {
		o.role = peer.Coordinator
		coordinator, err := o.open(100, o.folder(firstAddress))
		o.must(err)
		o.role = peer.Agent
		a := &archivedPool{office: o, coordinator: coordinator}
		gridv1.RegisterArchiverServer(coordinator.Server, a)
		ctx, cancel := context.WithCancel(o.t.Context())
		ended := make(chan error, 1)
		go func() { ended <- coordinator.Serve(ctx) }()
		defer func() {
			cancel()
			o.must(errors.Join(<-ended, coordinator.Close()))
		}()
		id, offer := o.pool.job(func(m *manifest.Manifest) { m.Units = manifest.ShardBundles + 1 })
		a.shard = jobs.ShardID{Job: id, Shard: 1}
		a.giveToAll(offer)
		a.giveToAll(signedBy(o.authority.Role(peer.Operator, "olga"), record.TypeCancel, (&record.Cancel{Job: id}).Encode()))
		for _, n := range o.nodes {
			if slices.ContainsFunc(peer.Stewards(a.shard, n.Members()), n.isSelf) {
				a.stewards = append(a.stewards, n)
			} else {
				a.others = append(a.others, n)
			}
		}
		test(a)
	})
}

func (a *archivedPool) giveToAll(offer records.WithChains) {
	for _, n := range append(slices.Clone(a.nodes), a.coordinator) {
		if n != nil {
			a.add(n, offer)
		}
	}
}

func (a *archivedPool) reportOn(n *Node) {
	r := record.Report{Job: a.shard.Job, Shard: a.shard.Shard, Author: n.ID(), Counter: 1, Runtime: "r 1", Platform: "linux/amd64", Lost: time.Second}
	a.add(n, signedBy(n.Identity(), record.TypeReport, r.Encode()))
}

// archive gives all running peers a tally of the first keeper's reports.
func (a *archivedPool) archive(keepers ...*Node) {
	count, err := keepers[0].Store.CountReports(a.shard, func(*ledger.Ledger) {})
	a.must(err)
	for _, n := range keepers {
		id := n.ID()
		count.Keepers = append(count.Keepers, id[:])
	}
	tally := &gridv1.Tally{Job: a.shard.Job[:], Archived: time.Now().Unix(), Shards: []*gridv1.ShardTally{{}, count}}
	offer, err := records.SignTally(tally, a.coordinator.Identity())
	a.must(err)
	a.giveToAll(offer)
}

func (a *archivedPool) awaitReports(count int, on ...*Node) {
	a.t.Helper()
	a.within(4*archiveEvery, "the reports arrive", func() bool {
		time.Sleep(10 * time.Second)
		return !slices.ContainsFunc(on, func(n *Node) bool {
			return len(testenv.Must(n.Store.Query().IDs(records.Scope{Shard: a.shard, Reports: true}))) != count
		})
	})
}

func TestStewardsUniteLateAndKeptReportsAndAskForARecount(t *testing.T) {
	testenv.Slow(t)
	inArchivedPool(t, func(a *archivedPool) {
		a.reportOn(a.others[0])
		a.archive(a.others[0])
		a.reportOn(a.others[1])
		a.awaitReports(2, a.stewards...)
		time.Sleep(12 * archiveEvery)
		asked := a.recounts.Load()
		if asked < peer.Copies || asked > 5*peer.Copies {
			t.Errorf("%d requests for a recount in an hour, expected a few from each steward", asked)
		}
		a.archive(a.stewards...)
		time.Sleep(time.Minute) // A request may be under way.
		asked = a.recounts.Load()
		if time.Sleep(3 * archiveEvery); a.recounts.Load() != asked {
			t.Error("the requests continue after the recount")
		}
	})
}

func TestAddedKeeperFetchesTheReportsWithoutARecount(t *testing.T) {
	inArchivedPool(t, func(a *archivedPool) {
		a.reportOn(a.stewards[0])
		a.archive(a.stewards[0], a.others[0])
		a.awaitReports(1, a.others[0])
		a.awaitReports(0, a.others[1])
		if n := a.recounts.Load(); n > 0 {
			t.Errorf("%d requests for a recount", n)
		}
	})
}

func TestReturningAgentFetchesTheTally(t *testing.T) {
	inArchivedPool(t, func(a *archivedPool) {
		a.off(4)
		a.archive(a.nodes[0])
		time.Sleep(archiveEvery)
		a.on(4)
		a.within(archiveEvery, "the agent has caught up", func() bool {
			return len(testenv.Must(a.nodes[4].Store.Query().Tally(a.shard.Job)).GetShards()) == 2 && !a.nodes[4].MayLackArchivedJobs()
		})
	})
}
