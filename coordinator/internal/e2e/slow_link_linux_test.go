package e2e_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// slowLinkRate is 40 Mbit/s, in bytes a second.
const slowLinkRate = 5_000_000

// TestCompressionInAMixedPool sorts text in a pool of which half is the last release. Every link is slow, so that each program
// compresses.
func TestCompressionInAMixedPool(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const files, fileSize = 8, 1 << 20
	released := releasedPrograms(t)
	l := newLAN(t)
	g, _ := l.newGrid(patience)
	for _, programs := range []string{released, "", released, ""} {
		l.slowDown(l.addNativeAgent(g, programs))
	}
	g.awaitEligible(len(g.agents))
	laptop := l.addHost(homeSubnet)
	l.slowDown(laptop)
	g.submitFrom(laptop)
	for i, test := range []struct{ coordinator, gridctl string }{{"", ""}, {"", released}, {released, ""}, {released, released}} {
		g.switchTo(test.coordinator, g.coordinator)
		g.programs = test.gridctl
		name := fmt.Sprint("sort", i)
		g.writeSortJob(name, files, fileSize, flightRecords)
		before, _ := laptop.traffic(t)
		g.must("gridctl", "submit", name+".yaml", "--wait")
		g.checkSorted(name)
		after, _ := laptop.traffic(t)
		if share := float64(after-before) / (files * fileSize); share >= 1 {
			t.Errorf("%+v: the laptop sent %.2f times the size of its inputs", test, share)
		}
	}
}

// addNativeAgent starts an agent of one core on a new host.
func (l *lan) addNativeAgent(g *grid, programs string) *lanHost {
	l.t.Helper()
	h := l.addHost(homeSubnet)
	g.programs = programs
	a := g.joinAgent(always, "--cores", "1", "--native", "--listen", h.addr.String()+":4781")
	a.on, a.executable = h.command, g.program("gridagent")
	a.start()
	return h
}

// slowDown limits both directions of a host's link to slowLinkRate, with a queue of 50 ms.
func (l *lan) slowDown(h *lanHost) {
	l.t.Helper()
	for namespace, device := range map[string]string{h.netns: lanAdapter, l.router: fmt.Sprint("port", h.addr.As4()[3])} {
		args := fmt.Sprintf("-n %s qdisc add dev %s root tbf rate %dbps burst 32k latency 50ms", namespace, device, slowLinkRate)
		if out, err := exec.Command("tc", strings.Fields(args)...).CombinedOutput(); err != nil {
			testenv.Missing(l.t, "tc %s: %v: %s", args, err, out)
		}
	}
}

// traffic returns the counters of the host's interface, in bytes.
func (h *lanHost) traffic(t testing.TB) (sent, received int64) {
	t.Helper()
	counters := "/sys/class/net/" + lanAdapter + "/statistics/"
	out, err := exec.Command("ip", "netns", "exec", h.netns, "cat", counters+"tx_bytes", counters+"rx_bytes").CombinedOutput()
	if err == nil {
		_, err = fmt.Sscan(string(out), &sent, &received)
	}
	if err != nil {
		t.Fatalf("read the counters of %s: %v: %s", h.netns, err, out)
	}
	return sent, received
}

// flightRecords returns generated departures from three airports, as CSV.
func flightRecords(random *rand.Rand, size int) []byte {
	clock := func(minute int) int { return (minute+1440)%1440/60*100 + (minute+1440)%60 }
	code := func(n, letters int) string {
		return string([]rune{rune('A' + n%26), rune('A' + n*7%23), rune('A' + n*3%19)}[:letters])
	}
	var text []byte
	for row := 0; len(text) < size; row++ {
		// A day has 900 flights, and most of them are the same every day.
		month, day, number := 1+row/900/28%12, 1+row/900%28, row%900
		if random.IntN(5) == 0 {
			number = random.IntN(900)
		}
		route := rand.New(rand.NewPCG(uint64(number), 0))
		planned, destination := 300+number*6/25*5, route.IntN(100)
		distance := 200 + destination*destination/4
		airline, flight, origin := route.IntN(12), 1+route.IntN(4999), route.IntN(3)
		delay, airTime := int(random.ExpFloat64()*15)-8, distance/8+random.IntN(20)
		arrival, plannedArrival := planned+delay+airTime+15+random.IntN(10), planned+distance/8+30
		text = fmt.Appendf(text, "2026,%d,%d,%d,%d,%d,", month, day, clock(planned+delay), clock(planned), delay)
		text = fmt.Appendf(text, "%d,%d,%d,", clock(arrival), clock(plannedArrival), arrival-plannedArrival)
		text = fmt.Appendf(text, "%s,%d,N%d%[1]s,%[4]s,%s,", code(airline, 2), flight, 100+random.IntN(300), code(origin, 3), code(destination, 3))
		text = fmt.Appendf(text, "%d,%d,%d,%d,2026-%02d-%02dT%02[3]d:00:00Z\n", airTime, distance, planned/60, planned%60, month, day)
	}
	return text[:size]
}

// writeSortJob writes new inputs into the folder name, and a job that sorts each of them.
func (g *grid) writeSortJob(name string, files, size int, content func(*rand.Rand, int) []byte) {
	g.t.Helper()
	random := rand.New(rand.NewPCG(rand.Uint64(), 0))
	for n := range files {
		g.put(g.path(name, fmt.Sprintf("%06d", n)), string(content(random, size)))
	}
	g.put(g.path(name+".yaml"), fmt.Sprintf("name: %s\ncommand: [sh, -c, 'LC_ALL=C sort $0 >sorted', '${file}']\nunits: {files: %[1]s/*}\n", name))
}

// checkSorted compares the results of such a job with direct runs.
func (g *grid) checkSorted(name string) {
	g.t.Helper()
	inputs, err := os.ReadDir(g.path(name))
	if err != nil {
		g.t.Fatal(err)
	}
	for _, input := range inputs {
		direct := exec.Command("sort", g.path(name, input.Name()))
		direct.Env = []string{"LC_ALL=C"}
		want, err := direct.Output()
		got := g.read(name+"-results", "units", input.Name(), "out", "sorted")
		if err != nil || got != string(want) {
			g.t.Errorf("the result of %s differs from a direct run: %v", filepath.Join(name, input.Name()), err)
		}
	}
}
