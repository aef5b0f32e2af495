package throughput_test

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/coordinator/internal/throughput"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestHealth(t *testing.T) {
	const suspect, faulty = gridv1.AgentHealth_AGENT_HEALTH_SUSPECT, gridv1.AgentHealth_AGENT_HEALTH_FAULTY
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t)
		job := p.Admit("two-shards", func(m *manifest.Manifest) { m.Units = 2 * 16384 })
		a, b := p.Agents()[0].ID, p.Agents()[1].ID
		lists := [][]*gridv1.UnhealthyAgent{
			{{Agent: a[:], Health: faulty, Failures: math.MaxUint32}, {Agent: []byte("malformed"), Health: faulty}},
			{{Agent: a[:], Health: suspect, Failures: 2, Example: "trap"}, {Agent: b[:], Health: suspect}},
		}
		var mu sync.Mutex
		var open []uint64 // by shard; stewards of further shards do not answer
		var health throughput.JobHealth
		p.Answer = func(_ jobs.AgentID, _ string, request any) (proto.Message, error) {
			mu.Lock()
			defer mu.Unlock()
			n := int(request.(*gridv1.SummaryRequest).GetShard().GetShard())
			if n >= len(open) {
				return nil, jobs.Errorf(jobs.Unavailable, "off")
			}
			return &gridv1.SummaryReply{Open: open[n], Unhealthy: lists[n]}, nil
		}
		g := throughput.New(throughput.Options{
			Store: p.Store, Members: p.Members, Dial: p.Dial, Register: p.registry, Log: slog.New(slog.DiscardHandler),
			Health: func(live []throughput.JobHealth) {
				mu.Lock()
				defer mu.Unlock()
				health = live[0]
			},
		})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go g.Run(ctx)
		synctest.Wait()

		for _, step := range []struct {
			name                 string
			open                 []uint64
			running, ranNow      bool
			excludedA, excludedB gridv1.AgentHealth
		}{
			{"one shard is silent", []uint64{1}, false, true, faulty, 0},
			{"both are open", []uint64{1, 1}, true, true, faulty, suspect},
			{"one is finished", []uint64{0, 1}, true, true, suspect, suspect},
			{"just finished", []uint64{0, 0}, false, true, 0, 0},
			{"finished earlier", []uint64{0, 0}, false, false, 0, 0},
		} {
			mu.Lock()
			open = step.open
			mu.Unlock()
			time.Sleep(10 * time.Second)
			synctest.Wait()
			lastRan := job.Manifest.Created
			if step.ranNow {
				lastRan = time.Now()
			}
			if health.Running != step.running || !health.LastRan.Equal(lastRan) {
				t.Errorf("%s: running %t, last ran %s", step.name, health.Running, health.LastRan)
			}
			if got := g.Excluded(job); got[a] != step.excludedA || got[b] != step.excludedB {
				t.Errorf("%s: excluded %v and %v", step.name, got[a], got[b])
			}
		}
		want := map[jobs.AgentID]throughput.Unhealthy{a: {Faulty: true, Failures: math.MaxUint32, Example: "trap"}, b: {}}
		if !maps.Equal(health.Unhealthy, want) {
			t.Errorf("after the last unit: %v, expected %v", health.Unhealthy, want)
		}
	})
}
