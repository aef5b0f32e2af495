package records_test

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

const lowestLimit = 32 << 10

// limited returns a store with the lowest limit, whose burst is used up.
func (w *world) limited() (*records.Store, *blobs.Throttle) {
	o, throttle := w.options(), new(blobs.Throttle)
	throttle.Set(lowestLimit, lowestLimit)
	if err := throttle.Take(w.t.Context(), 256<<10, 0); err != nil {
		w.t.Fatal(err)
	}
	o.Limiter = throttle
	return w.open(o), throttle
}

// jobWithReports returns a job, a report for each of its units, and how long those take at the lowest limit.
func (w *world) jobWithReports(units uint64) (j *theJob, reports []records.WithChains, takes time.Duration) {
	j = w.job(func(m *manifest.Manifest) { m.Units, m.Bundle = units, 1 })
	for unit := range units {
		reports = append(reports, j.offered(j.report(j.about(success(unit), 0))))
		takes += time.Duration(proto.Size(records.RecordToProto(reports[unit]))) * time.Second / lowestLimit
	}
	return j, reports, takes
}

func TestSyncKeepsTheLimit(t *testing.T) {
	for name, test := range map[string]struct {
		reports            uint64
		pushes, atReceiver bool
		deadline           time.Duration
	}{
		"a pull for longer than a stall": {reports: 800},
		"a pull by a limited peer":       {reports: 100, atReceiver: true},
		"a push by a limited peer":       {reports: 100, pushes: true},
		"a push to a limited peer":       {reports: 100, pushes: true, atReceiver: true},
		"leases wait for it":             {reports: 100, deadline: 20 * time.Second},
	} {
		inNetwork(t, func(t *testing.T, n *network) {
			j, reports, want := n.jobWithReports(test.reports)
			from, _ := n.limited()
			to := n.store()
			if test.atReceiver {
				from, to = to, from
			}
			n.add(from, append(reports, j.offer)...)
			n.add(to, j.offer)
			caller, server := to, from
			if test.pushes {
				caller, server = from, to
			}
			ctx, began := t.Context(), time.Now()
			if test.deadline > 0 {
				var cancel func()
				ctx, cancel = context.WithTimeout(ctx, test.deadline)
				defer cancel()
				want = 0
			}
			_, err := caller.Sync(ctx, n.dial(n.agents[3], n.serve("10.0.0.1", n.agents[0], records.NewService(server))), j.reports(0), records.Both)
			took, got := time.Since(began), len(testenv.Must(to.Query().IDs(j.reports(0))))
			if err != nil || got != len(reports) || (took-want).Abs() > want/10+50*time.Millisecond {
				t.Errorf("%s: %d reports in %s, expected %s: %v", name, got, took, want, err)
			}
		})
	}
}

// Twenty clients pull beside transfers of blobs. None waits five seconds for a message, and a cancellation does not wait at all.
func TestLimitedPullsAreSteady(t *testing.T) {
	for _, transfers := range []int{0, 16} {
		inNetwork(t, func(t *testing.T, n *network) {
			const clients = 20
			j, reports, each := n.jobWithReports(30)
			s, throttle := n.limited()
			n.add(s, append(reports, j.offer)...)
			conn, began := n.dial(n.agents[3], n.serve("10.0.0.1", n.agents[0], records.NewService(s))), time.Now()
			var all sync.WaitGroup
			for range transfers {
				all.Go(func() {
					if err := throttle.Take(t.Context(), 256<<10, time.Hour); err != nil {
						t.Error(err)
					}
				})
			}
			for range clients {
				all.Go(func() {
					stream, err := gridv1.NewRecordsClient(conn).Pull(t.Context(), &gridv1.PullRequest{Scope: records.ShardToProto(j.shard(0))})
					var longest time.Duration
					for err == nil {
						asked := time.Now()
						_, err = stream.Recv()
						longest = max(longest, time.Since(asked))
					}
					if !errors.Is(err, io.EOF) || longest > 4*time.Second {
						t.Errorf("beside %d transfers, a client waited %s: %v", transfers, longest, err)
					}
				})
			}
			time.Sleep(10 * time.Second)
			n.add(s, j.cancel())
			other, asked := n.store(), time.Now()
			_, err := other.Sync(t.Context(), conn, records.Scope{}, records.Both)
			if cancelled := isCancelled(other, j.id); err != nil || !cancelled || time.Since(asked) > 50*time.Millisecond {
				t.Errorf("cancelled after %s: %t, %v", time.Since(asked), cancelled, err)
			}
			if all.Wait(); time.Since(began) < clients*each*8/10 {
				t.Errorf("all pulls took %s, and one alone takes %s", time.Since(began), each)
			}
		})
	}
}

type stalling struct{ *records.Service }

func (stalling) Pull(_ *gridv1.PullRequest, stream gridv1.Records_PullServer) error {
	<-stream.Context().Done()
	return stream.Context().Err()
}

func TestStalledSyncEnds(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		s, began := n.store(), time.Now()
		n.add(s, n.job().offer)
		conn := n.dial(n.agents[3], n.serve("10.0.0.1", n.agents[0], stalling{records.NewService(s)}))
		_, err := n.store().Sync(t.Context(), conn, records.Scope{}, records.Both)
		if took := time.Since(began); jobs.KindOf(err) != jobs.Unavailable || took.Round(time.Second) != 30*time.Second {
			t.Errorf("after %s: %v", took, err)
		}
	})
}

func TestLongListOfJobsKeepsTheLimit(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		s, _ := n.limited()
		for range 100 {
			n.add(s, n.job().offer)
		}
		r, ids := &readable{network: n, to: n.serve("10.0.0.1", n.agents[3], records.NewService(s))}, testenv.Must(s.Query().IDs(records.Scope{}))
		for count, waits := range map[int]bool{10: false, 100: true} {
			began := time.Now()
			if got := r.pulled(n.submitter, records.Scope{}, ids[:count]...); got != count || (time.Since(began) > time.Second) != waits {
				t.Errorf("%d of %d jobs after %s", got, count, time.Since(began))
			}
		}
	})
}
