package gridtest_test

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/simnet"
	"idlegrid/coordinator/client"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// noopModule is a WebAssembly program that returns at once.
const noopModule = "\x00asm\x01\x00\x00\x00\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00\x05\x03\x01\x00\x01" +
	"\x07\x13\x02\x06_start\x00\x00\x06memory\x02\x00\x0a\x04\x01\x02\x00\x0b"

// meteredLaptop is the grid's user behind a link whose bytes are counted.
type meteredLaptop struct {
	*gridtest.Grid
	link *simnet.Link
}

func newMeteredLaptop(g *gridtest.Grid, bitsPerSecond int64) meteredLaptop {
	return meteredLaptop{g, g.Net.AddLink(g.User.IP+"/32", bitsPerSecond/8)}
}

func (l meteredLaptop) must(err error) {
	l.T.Helper()
	if err != nil {
		l.T.Fatal(err)
	}
}

// command calls use with a new client, and returns the bytes that the laptop has received.
func (l meteredLaptop) command(use func(*client.Client)) int64 {
	login := l.User.Login()
	before, _ := l.link.Bytes()
	c, err := client.Open(l.T.Context(), client.Options{Login: login.Login, Dial: login.Dial})
	l.must(err)
	defer func() { l.must(c.Close()) }()
	use(c)
	after, _ := l.link.Bytes()
	return after - before
}

func (l meteredLaptop) open(c *client.Client, name string) *client.Job {
	j, err := c.Job(l.T.Context(), name)
	l.must(err)
	return j
}

// addSealedJobs gives all peers earlier jobs of the user, which are all named job.
func (l meteredLaptop) addSealedJobs(count int) {
	user, coordinator := l.User.Identity, l.Coordinator.Node().Identity()
	m, _ := l.User.NewManifest(1)
	var offers []records.WithChains
	for i := range count {
		m.Args = []string{fmt.Sprint(i)}
		payload, err := m.Encode()
		l.must(err)
		admitted := record.Sign(record.TypeManifest, payload, user.Key)
		admitted.Countersign(coordinator.Key)
		seal := record.Sign(record.TypeSeal, (&record.Seal{Job: jobs.JobID(admitted.ID())}).Encode(), user.Key)
		for _, e := range []record.Envelope{admitted, seal} {
			offers = append(offers, records.WithChains{Record: records.Record{Envelope: e}, Chains: [][][]byte{user.Chain, coordinator.Chain}})
		}
	}
	for _, machine := range append(l.On(), l.Coordinator) {
		if _, refused, err := machine.Node().Store.Add(l.T.Context(), offers, false); err != nil || len(refused) > 0 {
			l.T.Fatal(refused, err)
		}
	}
}

// runOneUnitJob returns the bytes received by the submission, and by the wait for a unit of half a minute.
func (l meteredLaptop) runOneUnitJob() (submit, wait int64) {
	ctx, dir := l.T.Context(), l.T.TempDir()
	l.must(os.WriteFile(filepath.Join(dir, "job.yaml"), []byte("name: job\nprogram: job.wasm\nargs: ['${unit}']\nunits: {count: 1}\n"), 0o600))
	l.must(os.WriteFile(filepath.Join(dir, "job.wasm"), []byte(noopModule), 0o600))
	l.Work(gridtest.Takes(30 * time.Second))
	var id jobs.JobID
	submit = l.command(func(c *client.Client) {
		j, err := c.Submit(ctx, filepath.Join(dir, "job.yaml"))
		l.must(err)
		id = j.ID()
	})
	return submit, l.command(func(c *client.Client) {
		j := l.open(c, "job")
		if p, err := j.Wait(ctx); err != nil || !p.Complete() || j.ID() != id {
			l.T.Errorf("job %s: %+v, %v; expected job %s", j.ID(), p, err, id)
		}
	})
}

func TestEarlierJobsCostNoTraffic(t *testing.T) {
	gridtest.Long(t)
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} { // A submission writes to the user's cache.
		t.Setenv(name, t.TempDir())
	}
	synctest.Test(t, func(t *testing.T) {
		g := gridtest.New(t)
		for range 3 {
			g.Add(peer.AlwaysOn).Start()
		}
		g.AwaitPool(3)
		laptop := newMeteredLaptop(g, 4e6)
		submitNew, waitNew := laptop.runOneUnitJob()
		laptop.addSealedJobs(1000)
		submit, wait := laptop.runOneUnitJob()
		t.Logf("figure: bytes received on a new grid and after 1,000 jobs: submit %d and %d, wait %d and %d", submitNew, submit, waitNew, wait)
		if submit > 2*submitNew || wait > 2*waitNew {
			t.Error("expected at most twice as many")
		}
	})
}

func TestAllJobsArriveOverASlowLink(t *testing.T) {
	gridtest.Long(t)
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		const count = 1000
		laptop := newMeteredLaptop(g, 500e3)
		laptop.addSealedJobs(count)
		c, err := g.User.Connect()
		laptop.must(err)
		defer c.Close()
		start := time.Now()
		laptop.must(c.Jobs.LoadAllJobs(g.T.Context()))
		if all, open := len(testenv.Must(c.Jobs.Store.Query().NewestJobs(math.MaxInt))), len(c.Jobs.Store.RunnableJobs()); all != count || open > 0 || time.Since(start) < 30*time.Second {
			t.Errorf("%d jobs after %s, of which %d are not sealed", all, time.Since(start), open)
		}
	})
}

// streamResults waits for a new job with results of 1 kB, and returns the bytes received other than these.
func (l meteredLaptop) streamResults(units uint64, meanwhile func(j *gridtest.Job, visited int)) int64 {
	const resultSize = 1000
	l.Work(func(u gridtest.Unit) gridtest.Result {
		outcome := gridtest.Compute(u.Program, u.Number)
		outcome.Stderr = []byte(strings.Repeat("x", resultSize-len(outcome.Stdout)))
		return gridtest.Result{Takes: 10*time.Second + time.Duration(u.Number*7919%10_000)*time.Millisecond, Outcome: outcome}
	})
	j, visited := l.Submit(units), map[uint64]bool{}
	received := l.command(func(c *client.Client) {
		l.must(l.open(c, j.ID.String()).Stream(l.T.Context(), func(r client.Result) error {
			visited[r.Unit] = true
			meanwhile(j, len(visited))
			return nil
		}))
	})
	if len(visited) != int(units) {
		l.T.Errorf("got %d of %d results", len(visited), units)
	}
	return received - int64(units)*resultSize
}

func TestWaitGetsEachReportOnceThroughStewardChanges(t *testing.T) {
	gridtest.Long(t)
	gridtest.Run(t, 5, func(g *gridtest.Grid) {
		const units = 200
		received := newMeteredLaptop(g, 0).streamResults(units, func(j *gridtest.Job, visited int) {
			switch stewards := g.Coordinator.Stewards(j); visited {
			case 50:
				for _, m := range stewards {
					m.Stop()
					m.Start()
				}
			case 120:
				stewards[0].Cut()
			}
		})
		if t.Logf("%d bytes a unit", received/units); received/units > 15_000 {
			t.Error("expected at most 15,000")
		}
	})
}

func TestWaitTrafficIsLinear(t *testing.T) {
	testenv.Nightly(t)
	gridtest.Run(t, 50, func(g *gridtest.Grid) {
		laptop, undisturbed := newMeteredLaptop(g, 0), func(*gridtest.Job, int) {}
		small, large := laptop.streamResults(2500, undisturbed), laptop.streamResults(10_000, undisturbed)
		t.Logf("figure: received besides the results, on 50 PCs: %.1f MB for 2,500 units, %.1f MB for 10,000", float64(small)/1e6, float64(large)/1e6)
		if large > 5*small || large > 35e6 {
			t.Error("expected at most five times as much, and 35 MB")
		}
	})
}

// A client that has fetched a job once still learns what others do to it.
func TestLongLivedClientLearnsOfRetriesAndRevocations(t *testing.T) {
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		laptop, ctx := newMeteredLaptop(g, 0), g.T.Context()
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.Number == 0 {
				return gridtest.Result{Failure: jobs.Failure{Kind: jobs.FailureTrap}}
			}
			return gridtest.Takes(time.Second)(u)
		})
		submitted := g.Submit(4)
		laptop.command(func(c *client.Client) {
			j := laptop.open(c, "job")
			if p, err := j.Wait(ctx); err != nil || p.Failed != 1 {
				g.T.Fatal(p, err)
			}
			g.Work(gridtest.Takes(5 * time.Minute))
			laptop.command(func(other *client.Client) {
				_, err := laptop.open(other, "job").Retry(ctx, client.RetryOptions{})
				laptop.must(err)
			})
			time.Sleep(time.Minute)
			laptop.open(c, g.Submit(1).ID.String()) // refreshes the pool, but not j
			if p, err := j.Wait(ctx); err != nil || !p.Complete() {
				t.Errorf("after a retry: %+v, %v", p, err)
			}
			revoke(g, &gridv1.RevokeRequest{Key: submitted.Ran(1)[0].On.Node().ID().String()})
			time.Sleep(time.Minute)
			if p, err := j.Progress(ctx); err != nil || p.Complete() {
				t.Errorf("after a revocation: %+v, %v", p, err)
			}
			if p, err := j.Wait(ctx); err != nil || !p.Complete() {
				t.Errorf("after the units have run again: %+v, %v", p, err)
			}
		})
	})
}

func TestWaitEndsWhenTheLoginIsRevoked(t *testing.T) {
	gridtest.Long(t)
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Hour))
		g.Submit(1)
		ctx, cancel := context.WithTimeout(g.T.Context(), 10*time.Minute)
		defer cancel()
		laptop := newMeteredLaptop(g, 0)
		laptop.command(func(c *client.Client) {
			j, streamErr := laptop.open(c, "job"), make(chan error)
			revoke(g, &gridv1.RevokeRequest{Key: g.User.Identity.ID().String()})
			time.Sleep(2 * time.Minute) // No peer tells the client any more.
			go func() { streamErr <- j.Stream(ctx, func(client.Result) error { return nil }) }()
			start := time.Now()
			_, waitErr := j.Wait(ctx)
			if time.Since(start) < 5*time.Minute {
				t.Errorf("the wait ended after only %s", time.Since(start))
			}
			for _, err := range []error{waitErr, <-streamErr} {
				if jobs.KindOf(err) != jobs.Denied || !progress.IsRefusal(err) || !strings.Contains(err.Error(), "was revoked") {
					t.Errorf("the wait ended with: %v", err)
				}
			}
		})
	})
}
