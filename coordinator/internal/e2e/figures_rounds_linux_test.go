package e2e_test

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

// roundCost is the elapsed time and the CPU time of each kind of process, in seconds.
type roundCost struct{ elapsed, python, gridctl, coordinator, agents, units float64 }

func (c roundCost) cpu() float64 { return c.python + c.gridctl + c.coordinator + c.agents + c.units }

// BenchmarkFiguresRounds measures the rounds of a Python loop that maps two trivial calls, on two one-core agents. It compares the
// 20 rounds from the tenth with the last 20. BENCH_ROUNDS sets the number of rounds, which is at least 50.
func BenchmarkFiguresRounds(b *testing.B) {
	const warmUp, window = 9, 20
	last, f := max(50, benchRounds(b, 100)), &figures{}
	for _, c := range []struct{ name, module string }{{"plain", "math"}, {"scipy", "scipy"}} {
		b.Run(c.name, func(b *testing.B) {
			needDisk(b)
			g := nativeGridOf(patientGrid(b, 2*time.Hour), 2)
			p := g.startPython(filepath.Join(pythonScripts, "rounds.py"), c.module,
				strconv.Itoa(warmUp), strconv.Itoa(warmUp+window), strconv.Itoa(last-window), strconv.Itoa(last))
			early, late := p.measureRounds(window), p.measureRounds(window)
			p.mustSucceed()
			f.addRound(c.name+": round 10", early)
			f.addRound(c.name+": round "+strconv.Itoa(last), late)
			f.add(c.name+": the late round relative to round 10", "CPU time %.2f, elapsed time %.2f", late.cpu()/early.cpu(), late.elapsed/early.elapsed)
		})
	}
	f.print()
}

func (f *figures) addRound(what string, c roundCost) {
	f.add(what, "%.2f s, %.2f CPU-seconds (Python %.3f, gridctl %.3f, coordinator %.3f, agents %.3f, units %.3f)",
		c.elapsed, c.cpu(), c.python, c.gridctl, c.coordinator, c.agents, c.units)
}

// measureRounds returns the mean cost of the n rounds between the script's next two pauses.
func (p *pythonRun) measureRounds(n float64) roundCost {
	from, to := p.totalsAtPause(), p.totalsAtPause()
	return roundCost{
		elapsed: (to.elapsed - from.elapsed) / n, python: (to.python - from.python) / n, gridctl: (to.gridctl - from.gridctl) / n,
		coordinator: (to.coordinator - from.coordinator) / n, agents: (to.agents - from.agents) / n, units: (to.units - from.units) / n,
	}
}

// totalsAtPause waits for the script's next pause, reads the clocks, and lets the script continue.
func (p *pythonRun) totalsAtPause() (c roundCost) {
	g := p.g
	p.until("the script pauses", func() bool {
		_, err := os.Stat(g.path("paused"))
		return err == nil
	})
	seconds := func(process *os.Process) (own, descendants float64) {
		totals, _ := g.processTotals(process.Pid)
		return totals.cpu, float64(g.descendantTicks([]int{process.Pid})) / 100
	}
	c.elapsed = float64(time.Now().UnixMicro()) / 1e6
	c.python, c.gridctl = seconds(p.cmd.Process)
	c.coordinator, _ = seconds(g.coordinator.cmd.Process)
	for _, agent := range g.agents {
		own, units := seconds(agent.cmd.Process)
		c.agents, c.units = c.agents+own, c.units+units
	}
	if err := os.Remove(g.path("paused")); err != nil {
		g.t.Fatal(err)
	}
	return c
}
