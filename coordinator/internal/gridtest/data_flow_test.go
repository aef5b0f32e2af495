package gridtest_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/benchsize"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

// These tests count the bytes that cross the network for each byte of a job's inputs and results.

const linkRate = 8 << 20 // an office PC's default limit, in bytes a second

func randomBytes(seed, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(data) // It never fails.
	return data
}

// withOwnFiles gives each unit a file of its own, and returns the change of the manifest.
func withOwnFiles(g *gridtest.Grid, units, size int) func(*manifest.Manifest) {
	const firstName = 1000 // Names of equal length sort in the order of their units.
	names := manifest.Column{Name: "file"}
	var inputs []manifest.Input
	for n := range units {
		names.Values = append(names.Values, fmt.Sprint(firstName+n))
		inputs = append(inputs, manifest.Input{Path: names.Values[n], Role: manifest.RolePerUnit, Blob: g.User.AddFile(randomBytes(n, size))})
	}
	table, err := (&manifest.Table{Columns: []manifest.Column{names}, Inputs: []string{"${file}"}}).Encode()
	list, listErr := manifest.EncodeInputs(append(inputs, manifest.Input{Path: "table", Role: manifest.RoleTable, Blob: g.User.AddFile(table)}))
	if err := errors.Join(err, listErr); err != nil {
		g.T.Fatal(err)
	}
	return func(m *manifest.Manifest) { m.Inputs, m.Features = g.User.AddFile(list), []string{"roles"} }
}

// trafficSince returns the bytes that the coordinator and all machines have sent since a call of sent, divided by size.
func trafficSince(g *gridtest.Grid, before map[*gridtest.Machine]int64, size int) (coordinator, all float64) {
	for m, bytes := range sent(g) {
		all += copies(bytes-before[m], int64(size))
	}
	return copies(g.Net.Sent(g.Coordinator.IP)-before[g.Coordinator], int64(size)), all + copies(g.Net.Sent(g.User.IP), int64(size))
}

// expectReplicas checks that each input of a job is on at least three agents that are on.
func expectReplicas(g *gridtest.Grid, j *gridtest.Job) {
	g.T.Helper()
	if err := lackOfReplicas(g, j); err != nil {
		g.T.Fatal(err)
	}
}

// lackOfReplicas returns an error if a blob of the coordinator is on fewer than three agents that are on.
func lackOfReplicas(g *gridtest.Grid, j *gridtest.Job) error {
	for _, kept := range g.Coordinator.Node().Blobs.List() {
		holders := 0
		for _, m := range g.On() {
			if m.Node().Blobs.Vouches(j.ID, kept.Blob.Digest) {
				holders++
			}
		}
		if holders < peer.Copies {
			return fmt.Errorf("%s has %d replicas", kept.Blob, holders)
		}
	}
	return nil
}

func TestOfficeInputTraffic(t *testing.T) {
	testenv.Slow(t)
	const units, size = 40, 2 << 20
	gridtest.Run(t, 8, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Second))
		before := sent(g)
		j := g.Submit(units, withOwnFiles(g, units, size))
		j.Await(time.Minute)
		coordinator, all := trafficSince(g, before, units*size)
		t.Logf("figure: 8 agents, for each byte of input: the coordinator sends %.2f, all machines %.2f", coordinator, all)
		if expectReplicas(g, j); coordinator > 1.2 || all > 4.9 {
			t.Error("expected at most 1.2 and 4.9")
		}
	})
}

// Without the coordinator, the replicas that agents have passed to each other must be enough.
func TestForwardedInputsSurviveLostMachines(t *testing.T) {
	const units, size = 24, 100 << 10
	gridtest.Run(t, 6, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Minute))
		g.Agents[0].Cut() // Nobody knows yet that it is gone.
		j := g.Submit(units, withOwnFiles(g, units, size))
		g.Coordinator.Cut()
		g.Agents[1].Cut()
		j.Await(20 * time.Minute)
		j.Complete()
	})
}

func TestOfficeResultTraffic(t *testing.T) {
	testenv.Slow(t)
	const units, size = 40, 2 << 20
	gridtest.Run(t, 8, func(g *gridtest.Grid) {
		g.Work(writesFile(size))
		before := sent(g)
		j := g.Submit(units)
		j.Await(time.Minute)
		time.Sleep(5 * time.Minute) // Repair must find nothing to add.
		if got := j.Outcomes(); len(got) != units {
			t.Fatalf("%d results", len(got))
		}
		_, all := trafficSince(g, before, units*size)
		if t.Logf("figure: 8 agents, for each byte of results: all machines send %.2f", all); all > 3.2 {
			t.Error("expected at most 3.2")
		}
	})
}

// The time runs from the job's admission until its units are done and its inputs have their replicas.
func TestOfficeLimitedLinks(t *testing.T) {
	needFigures(t)
	const size = 4 << 20
	units := benchsize.Scale(t, 64, benchsize.Room{Memory: 1.6, Files: 1.5})
	plainCopy := time.Duration(units) * (size * time.Second / linkRate)
	synctest.Test(t, func(t *testing.T) {
		g := gridtest.New(t)
		for range 24 {
			m := g.Add(peer.Office)
			m.Owner = &gridtest.Owner{}
			m.Start()
		}
		time.Sleep(20 * time.Minute) // until the owners count as away, and gossip shows that
		g.User.SubmitTimeout = time.Hour
		g.Work(gridtest.Takes(time.Second))
		admitted, server := make(chan time.Time, 1), g.Coordinator.Node()
		go func() {
			for len(server.Store.RunnableJobs()) == 0 && t.Context().Err() == nil {
				time.Sleep(time.Millisecond)
			}
			server.Throttle.Set(linkRate, 1<<40)
			admitted <- time.Now()
		}()
		before := sent(g)
		j := g.Submit(uint64(units), withOwnFiles(g, units, size))
		j.Await(time.Hour)
		ratio := time.Since(<-admitted).Seconds() / plainCopy.Seconds()
		coordinator, _ := trafficSince(g, before, units*size)
		t.Logf("figure: 24 PCs, %d MiB of inputs, all links at 8 MiB/s: %.2f times one copy through the server's link, which sends %.2f",
			units*size>>20, ratio, coordinator)
		if ratio > 1.5 {
			t.Error("expected at most 1.5")
		}
	})
}
