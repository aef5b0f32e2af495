package archiver

import (
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/jobtest"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// office is an archiver whose stewards have so many reports of each job. A negative number is a steward that fails.
type office struct {
	*jobtest.Pool
	archiver *Archiver
	reports  atomic.Pointer[[]int]
	pushes   atomic.Int64
	calls    atomic.Int64
}

func inOffice(t *testing.T, reports []int, test func(*office)) {
	synctest.Test(t, func(t *testing.T) {
		o := &office{Pool: jobtest.NewPool(t, len(reports))}
		o.reports.Store(&reports)
		o.Answer = func(to jobs.AgentID, method string, _ any) (proto.Message, error) {
			if method == gridv1.Records_Push_FullMethodName {
				o.pushes.Add(1)
				return &gridv1.PushReply{}, nil
			}
			o.calls.Add(1)
			n := (*o.reports.Load())[slices.IndexFunc(o.Agents(), func(m peer.Member) bool { return m.ID == to })]
			if n < 0 {
				return nil, errors.New("broken")
			}
			return &gridv1.SummaryReply{Count: &gridv1.ShardTally{Reports: uint64(n)}}, nil
		}
		o.archiver = New(Options{Store: o.Store, Identity: o.Identity, Members: o.Members, Dial: o.Dial, Log: slog.New(slog.DiscardHandler)})
		go o.archiver.Run(t.Context())
		time.Sleep(time.Second) // The test acts between rounds.
		test(o)
	})
}

func (o *office) endedShard() jobs.ShardID {
	job := o.Admit("ended", nil)
	o.Cancel(job.ID)
	return jobs.ShardID{Job: job.ID}
}

func TestMostStewardsMustAgree(t *testing.T) {
	for _, c := range []struct {
		reports []int
		keepers int
	}{{nil, 0}, {[]int{5}, 1}, {[]int{5, 5}, 2}, {[]int{5, -1}, 0}, {[]int{5, 5, 5}, 3}, {[]int{99, 5, 5}, 2}, {[]int{5, -1, 5}, 2}, {[]int{4, 5, 6}, 0}} {
		inOffice(t, c.reports, func(o *office) {
			shard, running := o.endedShard(), o.Admit("running", nil)
			if time.Sleep(archiveAfter); o.calls.Load() > 0 {
				t.Error("the job was counted too early")
			}
			time.Sleep(time.Hour)
			tally := testenv.Must(o.Store.Query().ShardTally(shard))
			if len(tally.GetKeepers()) != c.keepers || tally != nil && tally.GetReports() != 5 ||
				testenv.Must(o.Store.Query().Tally(running.ID)) != nil || o.calls.Load() > 40 {
				t.Errorf("%v: tally %v after %d calls", c.reports, tally, o.calls.Load())
			}
		})
	}
}

func TestRecountNeverLowersATally(t *testing.T) {
	inOffice(t, []int{5, 5, 5}, func(o *office) {
		shard := o.endedShard()
		if err := o.archiver.queueRecount(jobs.AgentID{}, shard.Job); jobs.KindOf(err) != jobs.NotFound {
			t.Errorf("a recount before the first count: %v", err)
		}
		time.Sleep(2 * archiveAfter)
		archived := testenv.Must(o.Store.Query().Tally(shard.Job)).GetArchived()
		for _, step := range [][2]int{{0, 5}, {-1, 5}, {7, 7}, {6, 7}} {
			o.reports.Store(new(slices.Repeat(step[:1], 3)))
			err := o.archiver.queueRecount(jobs.AgentID{}, shard.Job)
			time.Sleep(roundEvery)
			if got := testenv.Must(o.Store.Query().Tally(shard.Job)); err != nil || got.GetShards()[0].GetReports() != uint64(step[1]) || got.GetArchived() != archived {
				t.Errorf("stewards with %d reports: %v, %v", step[0], got, err)
			}
		}
		if n := o.pushes.Load(); n != 3 {
			t.Errorf("the one new tally was sent %d times", n)
		}
	})
}
