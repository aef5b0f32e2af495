package worker

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// script is a steward of very many jobs of one unit each, as a submitter's script submits them, and runs their units.
type script struct {
	stuck
	Blobs
	lends bool // else all units are lent to others

	mu    sync.Mutex // guards asked
	asked int
}

func (s *script) Local(*gridv1.ExchangeRequest) (*gridv1.ExchangeReply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked++
	reply := &gridv1.ExchangeReply{Open: 1, AgainMs: 15_000}
	if s.lends {
		reply.Lend = []*gridv1.Run{{Count: 1}}
	}
	return reply, nil
}

func (*script) Run(context.Context, *executor.Program, *executor.Unit) (executor.Result, error) {
	return executor.Result{Times: jobs.Times{CPU: time.Millisecond, Wall: time.Millisecond}}, nil
}

func (*script) Place(context.Context, blobs.Claim, jobs.Blob, []peer.Member) ([]record.Envelope, error) {
	return nil, nil
}

// newScripted is a worker that knows so many of these jobs.
func newScripted(b testing.TB, live int, s *script) *desk {
	b.Helper()
	grid := identitytest.NewGrid(b)
	coordinator, submitter, self := grid.Role(peer.Coordinator, ""), grid.Role(peer.Submitter, "alice"), grid.Agent()
	pool := []peer.Member{{ID: self.ID(), Role: peer.Agent, Class: peer.AlwaysOn, Reachable: true, Cores: 2}}
	members := func() []peer.Member { return pool }
	dir, err := blobs.OpenDir(b.TempDir(), 0)
	if err != nil {
		b.Fatal(err)
	}
	store, err := records.Open(records.Options{
		Path: filepath.Join(b.TempDir(), "records.db"), Root: grid.Root(), Self: self.ID(), Reader: true, Members: members, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := store.Close(); err != nil {
			b.Error(err)
		}
	})
	now := time.Now().Truncate(time.Second)
	var offers []records.Offer
	for i := range live {
		m := &manifest.Manifest{
			Name: fmt.Sprint("job-", i), Submitter: submitter.ID(), Runtime: manifest.RuntimeWasm,
			Program: jobs.Blob{Digest: jobs.DigestOf([]byte("program")), Size: 7}, Units: 1, Bundle: 1, Quorum: 1,
			Memory: 64 << 20, Timeout: time.Minute, SuccessCodes: []uint32{0}, Created: now, Expires: now.Add(24 * time.Hour), MinVersion: 1,
		}
		payload, err := m.Encode()
		if err != nil {
			b.Fatal(err)
		}
		o := records.Offer{Record: records.Record{Envelope: record.Sign(record.TypeManifest, payload, submitter.Key)}, Chains: [][][]byte{submitter.Chain, coordinator.Chain}}
		o.Envelope.Countersign(coordinator.Key)
		offers = append(offers, o)
	}
	if _, refused, err := store.Add(b.Context(), offers, false); err != nil || len(refused) > 0 {
		b.Fatalf("%v, %v", refused, err)
	}
	d := newDesk(1, 1)
	d.end(d.s)
	d.o.Self, d.o.Key, d.o.Chain = self.ID(), self.Key, func() [][]byte { return self.Chain }
	d.o.Runtime, d.o.Platform = "r", "p"
	d.o.Store, d.o.Dir, d.o.Members, d.o.Runnable, d.o.Ledger = store, dir, members, store.Runnable, store.WithLedger
	d.o.Steward, d.o.Runner, d.o.Blobs = s, s, s
	for _, o := range offers {
		d.programs[jobs.JobID(o.Envelope.ID())] = &program{ready: staged(manifest.MaxUnits)}
	}
	return d
}

// live has a worker do what Run does, until it would next do something after a time, or done says so. What it waits for
// takes a millisecond.
func (d *desk) live(ctx context.Context, long time.Duration, done func() bool) (steps int, took time.Duration) {
	for until := d.now.Add(long); d.now.Before(until) && !done(); steps++ {
		begun := time.Now()
		wait := d.step(ctx, d.now)
		took += time.Since(begun)
		over := make(chan struct{})
		go func() {
			d.tasks.Wait()
			close(over)
		}()
		happened := false
		for waiting := true; waiting; {
			select {
			case e := <-d.events:
				e(d.now.Add(time.Millisecond))
				happened = true
			case <-over:
				waiting = false
			}
		}
		if happened {
			wait = time.Millisecond
		}
		d.now = d.now.Add(wait)
	}
	return steps, took
}

// BenchmarkIdleMinute is what an idle agent does in a minute that knows of very many jobs whose units others have.
func BenchmarkIdleMinute(b *testing.B) {
	for _, live := range []int{10, 1000, 10_000} {
		b.Run(fmt.Sprint("jobs=", live), func(b *testing.B) {
			s := &script{}
			d := newScripted(b, live, s)
			d.step(b.Context(), d.now) // it sees which jobs there are
			d.event()
			for _, sh := range d.shards { // it has asked for each time and again
				sh.vain, sh.askAt = 2*emptyBeforeNext, d.now.Add(rand.N(max(askEvery, time.Duration(live)*askLent)))
			}
			s.asked = 0
			steps := 0
			for b.Loop() {
				n, _ := d.live(b.Context(), time.Minute, func() bool { return false })
				steps += n
			}
			b.ReportMetric(float64(steps)/float64(b.N), "steps/op")
			b.ReportMetric(float64(s.asked)/float64(b.N), "questions/op")
		})
	}
}

// BenchmarkSmallJobs is what an agent's steps take for each unit that it runs, where very many jobs have one.
func BenchmarkSmallJobs(b *testing.B) {
	for _, live := range []int{1000, 10_000} {
		b.Run(fmt.Sprint("jobs=", live), func(b *testing.B) {
			var d *desk
			ran, took := 0, time.Duration(0)
			for b.Loop() {
				if ran%(live/2) == 0 {
					b.StopTimer()
					d = newScripted(b, live, &script{lends: true})
					d.o.Ended = func(Ended) { ran++ }
					d.step(b.Context(), d.now) // it sees which jobs there are
					b.StartTimer()
				}
				more := ran + 1
				_, t := d.live(b.Context(), time.Hour, func() bool { return ran >= more })
				took += t
			}
			b.ReportMetric(float64(took.Microseconds())/float64(ran), "µs-in-steps/unit")
		})
	}
}
