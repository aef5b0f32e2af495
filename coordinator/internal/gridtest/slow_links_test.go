package gridtest_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/simnet"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// These tests measure transfers over links that are slow, shared or hung. They run one at a time, because their files take memory.

const branchSubnet = 4

// site is the agents of one subnet.
type site struct {
	subnet       int
	servers, pcs int
	network      string // the PCs' away.network; empty for the default
}

// runSites runs f with idle agents at some sites, and units of one second.
func runSites(t *testing.T, sites []site, f func(*gridtest.Grid)) {
	synctest.Test(t, func(t *testing.T) {
		g := gridtest.New(t)
		for _, s := range sites {
			for i := range s.servers + s.pcs {
				var m *gridtest.Machine
				if i < s.servers {
					m = g.Add(peer.AlwaysOn)
				} else {
					m = g.Add(peer.Office)
					if m.Owner = (&gridtest.Owner{}); s.network != "" {
						m.Owner.Policy = fmt.Sprintf("away: {network: %s}", s.network)
					}
				}
				m.IP = fmt.Sprintf("10.0.%d.%d", s.subnet, 10+i)
				m.Start()
			}
		}
		time.Sleep(20 * time.Minute) // until the owners count as away, and gossip shows that
		g.User.SubmitTimeout = time.Hour
		g.Work(gridtest.Takes(time.Second))
		f(g)
	})
}

// when calls action from another goroutine as soon as condition holds.
func when(g *gridtest.Grid, condition func() bool, action func()) {
	go func() {
		for ctx := g.T.Context(); ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			if condition() {
				action()
				return
			}
		}
	}()
}

// withSharedFile gives all units the same file, and returns the change of the manifest.
func withSharedFile(g *gridtest.Grid, data []byte) func(*manifest.Manifest) {
	list, err := manifest.EncodeInputs([]manifest.Input{{Path: "data", Blob: g.User.AddFile(data)}})
	if err != nil {
		g.T.Fatal(err)
	}
	return func(m *manifest.Manifest) { m.Inputs = g.User.AddFile(list) }
}

// writesFile lets each unit take a second and write an incompressible file.
func writesFile(size int) gridtest.Work {
	return func(u gridtest.Unit) gridtest.Result {
		result := gridtest.Takes(time.Second)(u)
		result.Outcome.Files = []record.File{{Path: "out", Data: randomBytes(int(u.Number), size)}}
		return result
	}
}

// expectFiles downloads a job's results, and checks that they are those of writesFile.
func expectFiles(g *gridtest.Grid, j *gridtest.Job, size int) {
	g.T.Helper()
	got := j.Outcomes()
	for unit := range j.Manifest.Units {
		if files := got[unit].Files; len(files) != 1 || !bytes.Equal(files[0].Data, randomBytes(int(unit), size)) {
			g.T.Errorf("the result of unit %d is missing or damaged", unit)
		}
	}
}

func TestSlowLinksResults(t *testing.T) {
	testenv.Slow(t)
	for _, test := range []struct {
		name        string
		pool        site
		linkRate    int64 // of each agent's link; 0: unlimited
		units, size int
	}{
		{"a limit of 64 KiB/s", site{pcs: 3, network: "64KiB/s"}, 0, 6, 2 << 20},
		{"idle PCs with that limit", site{pcs: 8, network: "64KiB/s"}, 0, 6, 2 << 20},
		{"a limit of 32 KiB/s", site{pcs: 3, network: "32KiB/s"}, 0, 3, 8 << 20},
		{"links of 64 KiB/s", site{servers: 3}, 64 << 10, 6, 2 << 20},
	} {
		t.Run(test.name, func(t *testing.T) {
			runSites(t, []site{test.pool}, func(g *gridtest.Grid) {
				for _, m := range g.Agents {
					g.Net.AddLink(m.IP+"/32", test.linkRate)
				}
				g.Work(writesFile(test.size))
				began, j := time.Now(), g.Submit(uint64(test.units))
				for !j.Done() && time.Since(began) < time.Hour {
					time.Sleep(time.Second)
				}
				g.T.Logf("figure: %s: %d of %d units are accepted after %.0f s and %d starts",
					test.name, j.Accepted(), test.units, time.Since(began).Seconds(), g.Started())
				if expectFiles(g, j, test.size); g.Started() != test.units {
					g.T.Errorf("%d starts, expected %d", g.Started(), test.units)
				}
			})
		})
	}
}

// The time runs from the start of the submission until the units are done and the inputs have their replicas. The server's limit
// applies from the job's admission, so it does not slow the upload.
func TestSlowLinksInputs(t *testing.T) {
	testenv.Nightly(t)
	gridtest.Long(t)
	const threeCopies = 3 * 1.01 // with the protocol's overhead
	for _, test := range []struct {
		name        string
		pool        site
		units, size int
		serverRate  int64 // 0: unlimited
		within      time.Duration
		mostCopies  float64 // that the coordinator sends
	}{
		// About half of these units read their input from the coordinator, and their PCs pass it on to a holder. Occasionally the
		// coordinator supplies all three holders as well, which makes four copies. The bound allows that for three inputs.
		// Placement varies the time between four and seven minutes.
		{"8 slow PCs", site{pcs: 8, network: "512KiB/s"}, 8, 16 << 20, 0, 8 * time.Minute, threeCopies + 3.0/8},
		{"3 PCs", site{pcs: 3}, 12, 4 << 20, 0, 13 * time.Second, threeCopies}, // It takes 9 to 12 s, and 15 s or more with chains.
		{"8 PCs", site{pcs: 8}, 8, 16 << 20, 0, 34 * time.Second, threeCopies}, // Placement varies the time by several seconds.
		{"2 servers and 4 PCs", site{servers: 2, pcs: 4}, 12, 4 << 20, 0, 7 * time.Second, 1.2},
		{"a server, 2 PCs and a slow coordinator", site{servers: 1, pcs: 2}, 12, 4 << 20, 2 << 20, 32 * time.Second, 1.2},
		{"3 PCs and a slow server", site{pcs: 3}, 12, 4 << 20, 2 << 20, 80 * time.Second, threeCopies},
	} {
		t.Run(test.name, func(t *testing.T) {
			runSites(t, []site{test.pool}, func(g *gridtest.Grid) {
				if server := g.Coordinator.Node(); test.serverRate > 0 {
					when(g, func() bool { return len(server.Store.RunnableJobs()) > 0 }, func() { server.Throttle.Set(test.serverRate, 1<<40) })
				}
				before, began := sent(g), time.Now()
				j := g.Submit(uint64(test.units), withOwnFiles(g, test.units, test.size))
				j.Await(time.Hour)
				g.Eventually(time.Hour, "the inputs have their replicas", func() bool { return lackOfReplicas(g, j) == nil })
				took := time.Since(began)
				coordinator, all := trafficSince(g, before, test.units*test.size)
				g.T.Logf("figure: %d inputs of %d MiB take %.1f s; the coordinator sends %.3f copies, all machines %.2f",
					test.units, test.size>>20, took.Seconds(), coordinator, all)
				if took > test.within || coordinator > test.mostCopies {
					g.T.Errorf("expected at most %s and %.2f copies", test.within, test.mostCopies)
				}
			})
		})
	}
}

// branchOffice is 8 PCs that share one link to the head office, where the coordinator and the user are.
var branchOffice = site{subnet: branchSubnet, pcs: 8}

// mixedOffices also has agents in the head office.
var mixedOffices = []site{{subnet: homeSubnet, servers: 2, pcs: 2}, branchOffice}

// branchCopies runs a job, and returns the bytes that cross the branch's link in both directions, divided by size.
func branchCopies(g *gridtest.Grid, rate int64, units, size int, inputs func(*manifest.Manifest)) (*gridtest.Job, float64) {
	link := g.Net.AddLink(fmt.Sprintf("10.0.%d.0/24", branchSubnet), rate)
	began := time.Now()
	j := g.Submit(uint64(units), inputs)
	j.Await(time.Hour)
	took := time.Since(began)
	g.Eventually(time.Hour, "the inputs have their replicas", func() bool { return lackOfReplicas(g, j) == nil })
	in, out := link.Bytes()
	inward, outward := copies(in, int64(size)), copies(out, int64(size))
	g.T.Logf("figure: %.2f copies cross the branch's link, %.2f inward and %.2f outward; the job takes %.0f s",
		inward+outward, inward, outward, took.Seconds())
	return j, inward + outward
}

func forBranchRates(t *testing.T, f func(t *testing.T, rate int64)) {
	t.Run("unlimited", func(t *testing.T) { f(t, 0) })
	t.Run("2 MiB a second", func(t *testing.T) { f(t, 2<<20) })
}

func expectBranchCopies(rate int64, seed int) func(*gridtest.Grid) {
	const size, mostCopies = 16 << 20, 2 * 1.02 // with the protocol's overhead
	return func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Minute)) // The head office must not finish the job before the branch has the file.
		file := withSharedFile(g, randomBytes(seed, size))
		j, crossed := branchCopies(g, rate, len(g.Agents)*gridtest.Slots, size, file)
		if crossed > mostCopies {
			g.T.Errorf("expected at most %.2f copies", mostCopies)
		}
		if i := slices.IndexFunc(g.Agents, func(m *gridtest.Machine) bool { return j.RanOn(m) == 0 }); i >= 0 {
			g.T.Errorf("%s ran no unit, so it may not have fetched the file", g.Agents[i].IP)
		}
	}
}

// Each case runs with three files, because a file's digest decides which agents hold it.
func TestSlowLinksBranchSharedFile(t *testing.T) {
	testenv.Nightly(t)
	gridtest.Long(t)
	for name, sites := range map[string][]site{"only the coordinator": {branchOffice}, "mixed": mixedOffices} {
		t.Run(name, func(t *testing.T) {
			forBranchRates(t, func(t *testing.T, rate int64) {
				for seed := range 3 {
					t.Run(fmt.Sprint("file ", seed), func(t *testing.T) { runSites(t, sites, expectBranchCopies(rate, seed)) })
				}
			})
		})
	}
}

func TestSlowLinksBranchWithoutHolder(t *testing.T) {
	testenv.Nightly(t)
	gridtest.Long(t)
	const size = 16 << 20
	for _, test := range []struct {
		rate       int64
		unit       time.Duration // The head office must not finish the job before the branch has the file.
		mostCopies float64       // with the job's other traffic, and gossip
	}{{2 << 20, time.Minute, 1.1}, {128 << 10, 5 * time.Minute, 2.4}} {
		runSites(t, mixedOffices, func(g *gridtest.Grid) {
			isInBranch := func(m peer.Member) bool { return strings.HasPrefix(m.Address, fmt.Sprintf("10.0.%d.", branchSubnet)) }
			data := randomBytes(0, size)
			for slices.ContainsFunc(peer.Holders(jobs.DigestOf(data), g.Coordinator.Node().Members(), peer.Copies), isInBranch) {
				data[0]++
			}
			g.Work(gridtest.Takes(test.unit))
			_, crossed := branchCopies(g, test.rate, len(g.Agents)*gridtest.Slots, size, withSharedFile(g, data))
			if crossed > test.mostCopies {
				g.T.Errorf("expected at most %.2f copies", test.mostCopies)
			}
			digest := jobs.DigestOf(data)
			if i := slices.IndexFunc(g.Agents, func(m *gridtest.Machine) bool { return !m.Node().Blobs.Has(digest) }); i >= 0 {
				g.T.Errorf("%s has not fetched the file", g.Agents[i].IP)
			}
		})
	}
}

func TestSlowLinksBranchOwnFiles(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	const units, size = 12, 4 << 20
	forBranchRates(t, func(t *testing.T, rate int64) {
		runSites(t, mixedOffices, func(g *gridtest.Grid) {
			branchCopies(g, rate, units, units*size, withOwnFiles(g, units, size))
		})
	})
}

// hangFirst unplugs the first agent that has received, or else sent, some bytes. Its connections stay open and carry nothing.
// The channel receives that agent.
func hangFirst(g *gridtest.Grid, receives bool, bytes int64) <-chan *gridtest.Machine {
	var links []*simnet.Link
	for _, m := range g.Agents {
		links = append(links, g.Net.AddLink(m.IP+"/32", 0))
	}
	hung, first := make(chan *gridtest.Machine, 1), 0
	when(g, func() bool {
		first = slices.IndexFunc(links, func(l *simnet.Link) bool {
			in, out := l.Bytes()
			return receives && in > bytes || !receives && out > bytes
		})
		return first >= 0
	}, func() {
		g.Net.Unplug(g.Agents[first].IP, true)
		hung <- g.Agents[first]
	})
	return hung
}

// One PC hangs after a quarter of a transfer. The time runs from the start of the submission until another PC has
// accepted all units.
func TestSlowLinksHungPeer(t *testing.T) {
	testenv.Nightly(t)
	gridtest.Long(t)
	const size, mostDelay = 16 << 20, 65 * time.Second // A lease lasts for a minute.
	sharedInput := func(g *gridtest.Grid) *gridtest.Job {
		g.Work(gridtest.Takes(10 * time.Second)) // All PCs get units.
		return g.Submit(12, withSharedFile(g, randomBytes(0, size)))
	}
	ownInputs := func(g *gridtest.Grid) *gridtest.Job { return g.Submit(2, withOwnFiles(g, 2, size)) }
	result := func(g *gridtest.Grid) *gridtest.Job {
		g.Work(writesFile(size))
		return g.Submit(1)
	}
	complete := func(_ *gridtest.Grid, j *gridtest.Job) { j.Complete() }
	for _, test := range []struct {
		name     string
		pcs      int
		submit   func(*gridtest.Grid) *gridtest.Job
		receives bool
		check    func(*gridtest.Grid, *gridtest.Job)
	}{
		{"receives a shared input", 6, sharedInput, true, complete},
		{"serves a shared input", 6, sharedInput, false, complete},
		{"receives a per-unit input", 6, ownInputs, true, complete},
		{"serves a per-unit input", 15, ownInputs, false, complete}, // A smaller pool has no chains.
		{"receives a result", 6, result, true, func(g *gridtest.Grid, j *gridtest.Job) { expectFiles(g, j, size) }},
	} {
		t.Run(test.name, func(t *testing.T) {
			measure := func(hangs bool) (took time.Duration) {
				runSites(t, []site{{pcs: test.pcs}}, func(g *gridtest.Grid) {
					var fault <-chan *gridtest.Machine
					if hangs {
						fault = hangFirst(g, test.receives, size/4)
					}
					var hung *gridtest.Machine
					began, j := time.Now(), test.submit(g)
					g.Eventually(time.Hour, "all units are accepted", func() bool {
						if len(fault) > 0 {
							hung = <-fault
						}
						return slices.ContainsFunc(j.Stewards(jobs.ShardID{Job: j.ID}), func(m *gridtest.Machine) bool {
							_, err := m.Node().Store.Job(j.ID)
							return m != hung && err == nil && j.Counts(m).Accepted == j.Manifest.Units
						})
					})
					if took = time.Since(began); hangs && hung == nil {
						g.T.Error("no PC made such a transfer, so none hung")
					}
					test.check(g, j)
				})
				return took
			}
			healthy, faulty := measure(false), measure(true)
			t.Logf("figure: the job takes %.1f s, and %.1f s with a hung PC", healthy.Seconds(), faulty.Seconds())
			if faulty > healthy+mostDelay {
				t.Errorf("expected a delay of at most %s", mostDelay)
			}
		})
	}
}

// The blob is too small to wait for any limit, so only the policy can lead to compression.
func TestPCsCompressIfTheirPolicyHasALowLimit(t *testing.T) {
	for network, want := range map[string]bool{"": true, "unlimited": false} {
		runSites(t, []site{{pcs: 1, network: network}}, func(g *gridtest.Grid) {
			j, pc := g.User.SubmitProgram(bytes.Repeat([]byte("text "), 2000), 1), g.Agents[0].Node()
			program := j.Manifest.Program.Digest
			g.Eventually(time.Minute, "the PC has the program", func() bool { return pc.Blobs.Holds(j.ID, program) })
			conn, err := g.User.Dialer.Conn(pc.Address(), pc.ID())
			if err != nil {
				g.T.Fatal(err)
			}
			request := &gridv1.GetRequest{Job: j.ID[:], Digest: program[:], Compression: gridv1.Compression_COMPRESSION_IF_SLOW}
			stream, err := gridv1.NewBlobsClient(conn).Get(g.T.Context(), request)
			if err != nil {
				g.T.Fatal(err)
			}
			if reply, err := stream.Recv(); err != nil || (len(reply.GetZstd()) > 0) != want {
				g.T.Errorf("with away.network %q, the reply has %d compressed bytes: %v", network, len(reply.GetZstd()), err)
			}
		})
	}
}
