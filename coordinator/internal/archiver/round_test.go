package archiver

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/jobtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// shardedJob is a cancelled job of three shards, whose rounds the test starts.
type shardedJob struct {
	*jobtest.Pool
	t       *testing.T
	options Options
	job     records.Job
	reports [3]int // by shard, on all of its stewards; negative: they fail
	pushes  map[jobs.AgentID]int
}

func withShardedJob(t *testing.T, agents int, test func(*shardedJob)) {
	synctest.Test(t, func(t *testing.T) {
		s := &shardedJob{Pool: jobtest.NewPool(t, agents), t: t, pushes: map[jobs.AgentID]int{}}
		s.options = Options{Store: s.Store, Identity: s.Identity, Members: s.Members, Dial: s.Dial, Log: slog.New(slog.DiscardHandler)}
		s.job = s.Admit("sharded", func(m *manifest.Manifest) { m.Units = 2*manifest.ShardBundles + 1 })
		s.Cancel(s.job.ID)
		s.Answer = s.answer
		test(s)
	})
}

func (s *shardedJob) answer(to jobs.AgentID, _ string, request any) (proto.Message, error) {
	summary, ok := request.(*gridv1.SummaryRequest)
	if !ok {
		s.pushes[to]++
		return &gridv1.PushReply{}, nil
	}
	n := s.reports[summary.GetShard().GetShard()]
	if n < 0 {
		return nil, errors.New("broken")
	}
	return &gridv1.SummaryReply{Count: &gridv1.ShardTally{Reports: uint64(n)}}, nil
}

// count makes a round, and checks the reports of each shard in the stored tally.
func (s *shardedJob) count(reports [3]int, want ...uint64) {
	s.t.Helper()
	s.reports = reports
	err := round{Options: s.options, members: s.Members(), hung: map[jobs.AgentID]bool{}}.archive(s.t.Context(), []records.Job{s.job})
	var got []uint64
	for _, shard := range testenv.Must(s.Store.Query().Tally(s.job.ID)).GetShards() {
		got = append(got, shard.GetReports())
	}
	if err != nil || !slices.Equal(got, want) {
		s.t.Fatalf("stewards with %v reports: tally of %v, expected %v; %v", reports, got, want, err)
	}
}

func (s *shardedJob) stewards(shard uint32) []peer.Member {
	return peer.Stewards(jobs.ShardID{Job: s.job.ID, Shard: shard}, s.Members())
}

func (s *shardedJob) expectKeepers(shard uint32, want []peer.Member) {
	s.t.Helper()
	got := testenv.Must(s.Store.Query().ShardTally(jobs.ShardID{Job: s.job.ID, Shard: shard})).GetKeepers()
	if matching := len(records.Keepers(got, want)); len(got) != len(want) || matching != len(want) {
		s.t.Errorf("shard %d has %d keepers, with %d of the %d expected ones", shard, len(got), matching, len(want))
	}
}

func TestJobIsArchivedOnlyWhenAllShardsAreCounted(t *testing.T) {
	withShardedJob(t, 12, func(s *shardedJob) {
		s.count([3]int{4, -1, 0})
		s.count([3]int{4, 7, 0}, 4, 7, 0)
		for shard := range uint32(3) {
			s.expectKeepers(shard, s.stewards(shard))
		}
	})
}

func TestRecountChangesOnlyShardsWithMoreReports(t *testing.T) {
	withShardedJob(t, 6, func(s *shardedJob) {
		first, second := s.Agents()[:3], s.Agents()[3:]
		s.SetAgents(first)
		s.count([3]int{5, 5, 5}, 5, 5, 5)
		s.SetAgents(second)
		s.count([3]int{1, 6, -1}, 5, 6, 5)
		for shard, keepers := range [][]peer.Member{first, second, first} {
			s.expectKeepers(uint32(shard), keepers)
		}
	})
}

func TestHungStewardDelaysARoundOnce(t *testing.T) {
	withShardedJob(t, 3, func(s *shardedJob) {
		s.Hung = map[jobs.AgentID]bool{s.Agents()[0].ID: true}
		began := time.Now()
		if s.count([3]int{1, 2, 3}, 1, 2, 3); time.Since(began) >= 2*askTimeout {
			t.Errorf("the round took %s", time.Since(began))
		}
		s.expectKeepers(2, s.Agents()[1:])
	})
}

func TestHungKeeperDoesNotKeepARecountFromTheOthers(t *testing.T) {
	for _, isSteward := range []bool{true, false} {
		withShardedJob(t, 3, func(s *shardedJob) {
			s.count([3]int{1, 1, 1}, 1, 1, 1)
			agents, began := s.Agents(), time.Now()
			s.Hung, agents[0].Draining = map[jobs.AgentID]bool{agents[0].ID: true}, !isSteward
			s.SetAgents(agents)
			s.count([3]int{1, 2, 1}, 1, 2, 1)
			if s.pushes[agents[1].ID] != 1 || s.pushes[agents[2].ID] != 1 || time.Since(began) >= 2*askTimeout {
				t.Errorf("steward %t: pushes %v after %s", isSteward, s.pushes, time.Since(began))
			}
		})
	}
}

func TestOneKeeperIsAlwaysOn(t *testing.T) {
	member := func(id byte, class peer.Class) peer.Member {
		return peer.Member{ID: jobs.AgentID{id}, Role: peer.Agent, Class: class, Reachable: true}
	}
	pc, otherPC := member(1, peer.Office), member(2, peer.Office)
	server, other := member(3, peer.AlwaysOn), member(4, peer.AlwaysOn)
	for name, c := range map[string]struct{ agreed, others, want []peer.Member }{
		"a server is added":   {[]peer.Member{pc}, []peer.Member{otherPC, server}, []peer.Member{pc, server}},
		"a server has agreed": {[]peer.Member{pc, server}, []peer.Member{other}, []peer.Member{pc, server}},
		"there is no server":  {[]peer.Member{pc}, []peer.Member{otherPC}, []peer.Member{pc}},
	} {
		got := round{members: slices.Concat(c.agreed, c.others)}.keeperIDs(jobs.ShardID{}, c.agreed)
		if len(got) != len(c.want) || len(records.Keepers(got, c.want)) != len(got) {
			t.Errorf("%s: keepers %x", name, got)
		}
	}
}

func TestRecountRequestsAreCheckedMergedAndBounded(t *testing.T) {
	withShardedJob(t, 1, func(s *shardedJob) {
		s.count([3]int{}, 0, 0, 0)
		a := New(s.options)
		a.recounts[jobs.AgentID{3}] = map[jobs.JobID]bool{}
		for n := range byte(maxRecounts) { // These jobs have expired since.
			a.recounts[jobs.AgentID{3}][jobs.JobID{n}] = true
		}
		ask := func(role peer.Role, id byte, job []byte) error {
			who := s.Identity().Caller()
			who.ID, who.Role = jobs.KeyID{id}, role
			_, err := a.Recount(rpc.WithCaller(s.t.Context(), who), &gridv1.RecountRequest{Job: job})
			return err
		}
		id := s.job.ID[:]
		for want, err := range map[jobs.ErrorKind]error{
			jobs.Denied: ask(peer.Submitter, 1, id), jobs.Invalid: ask(peer.Agent, 1, id[:5]), jobs.Exhausted: ask(peer.Agent, 3, id),
		} {
			if jobs.KindOf(err) != want {
				t.Errorf("%v, expected the kind %v", err, want)
			}
		}
		err := errors.Join(ask(peer.Agent, 1, id), ask(peer.Agent, 1, id), ask(peer.Agent, 2, id))
		if first, second := len(a.takeRecounts()), len(a.takeRecounts()); err != nil || first != 1 || second != 0 {
			t.Errorf("%d recounts, and then %d; %v", first, second, err)
		}
	})
}
