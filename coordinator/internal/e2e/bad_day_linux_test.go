package e2e_test

import (
	"fmt"
	"math/bits"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"idlegrid/jobs/testenv"
)

const (
	poolSizeVariable = "POOL_AGENTS"
	// The smallest pool keeps agents of both versions in a power cut. The largest fills most of a subnet.
	smallestPool, largestPool = 10, 240
	dayUnitTime               = 30 * time.Second
	// idleSettling is how long after the joins the traffic becomes steady. Until then, it is a sixth higher or more.
	idleSettling = 330 * time.Second
)

// TestBadDayOfAPool takes a pool of real agents through a day, and prints the figures of deploy/docs/benchmarks.md. It checks the
// results, but not the figures. The other tests of make pool run while this pool settles.
func TestBadDayOfAPool(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	size := poolSize(t)
	p, f := newLANPool(t, time.Hour), &figures{}
	p.startAgents(size, "")
	defer f.print()
	p.subtest("idle", func() { p.measureIdle(f) })
	p.subtest("job", func() { p.runRounds(f, "A job", 3, func() {}) })
	p.subtest("power", func() { p.survivePowerCut(f) })
	p.subtest("coordinator", func() {
		p.runRounds(f, "A job whose coordinator loses power", 2, func() {
			p.wait(dayUnitTime / 2)
			p.cutPower(p.coordinator)
		})
	})
}

func TestBadDayOfAMixedPool(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	released := releasedPrograms(t)
	p, f := newLANPool(t, 20*time.Minute), &figures{}
	p.startAgents(smallestPool, released, "")
	defer f.print()
	p.survivePowerCut(f)
}

// poolSize returns the requested number of agents. It skips the test if there is no request.
func poolSize(t *testing.T) int {
	t.Helper()
	text := os.Getenv(poolSizeVariable)
	if text == "" {
		t.Skip("runs with make pool")
	}
	size, err := strconv.Atoi(text)
	if err != nil || size < smallestPool || size > largestPool {
		t.Fatalf("%s=%s: expected a number from %d to %d", poolSizeVariable, text, smallestPool, largestPool)
	}
	return size
}

// measureIdle adds the mean cost of an agent that has nothing to do.
func (p *lanPool) measureIdle(f *figures) {
	totalCPU := func() (sum time.Duration) {
		for _, a := range p.agents {
			sum += a.exactCPU()
		}
		return sum
	}
	// Traffic comes in bursts, so the window is one of memberlist's intervals between exchanges of the whole member list. That is a
	// minute up to 32 members, and another for each doubling.
	window := time.Duration(max(1, bits.Len(uint(len(p.agents)))-4)) * time.Minute
	p.wait(idleSettling)
	cpu, sent := totalCPU(), p.bytesSentOnLAN()
	p.wait(window)
	cpu, sent = totalCPU()-cpu, p.bytesSentOnLAN()-sent
	memoryKiB := 0
	for _, a := range p.agents {
		memoryKiB += p.memory(a.cmd.Process.Pid, "Rss:")
	}
	agents := float64(len(p.agents))
	f.add(fmt.Sprintf("An idle agent among %d: share of one core", len(p.agents)), "%.2f %%", 100*cpu.Seconds()/window.Seconds()/agents)
	f.add("The same: bytes sent a second, with packet headers", "%.0f", float64(sent)/window.Seconds()/agents)
	f.add("The same: memory", "%.0f MiB", float64(memoryKiB)/1024/agents)
	p.awaitEligible(len(p.agents))
}

// runRounds runs a job with some units for each agent, and adds its duration relative to the ideal.
func (p *lanPool) runRounds(f *figures, what string, rounds int, meanwhile func()) {
	p.t.Helper()
	j := p.startSleepingJob(rounds*len(p.agents), dayUnitTime)
	meanwhile()
	p.addDuration(f, what, j.finish(), rounds)
}

func (p *lanPool) addDuration(f *figures, what string, took time.Duration, idealRounds int) {
	f.add(fmt.Sprintf("%s, on %d agents: duration relative to the ideal", what, len(p.agents)), "%.2f (%.0f s)",
		took.Seconds()/dayUnitTime.Seconds()/float64(idealRounds), took.Seconds())
}

// survivePowerCut cuts the power of 60 % of the agents, among them the job's stewards, during their second units. Ideally, all agents
// finish one unit, and the survivors three more. The next morning, all agents run another job.
func (p *lanPool) survivePowerCut(f *figures) {
	const survivorRounds = 3
	survivors := len(p.agents) - len(p.agents)*6/10
	j := p.startSleepingJob(len(p.agents)+survivorRounds*survivors, dayUnitTime)
	victims := p.chooseVictims(p.stewardsOf(j.id), survivors)
	j.awaitMidway(dayUnitTime * 3 / 2)
	cut := time.Now()
	p.cutPower(victims...)
	p.addDuration(f, "A job in which 60 % and all stewards lose power", j.finish(), 1+survivorRounds)
	finished, repeated := j.repeatedAfter(cut)
	if finished == 0 {
		p.t.Error("no finished run was seen before the power cut")
	}
	f.add("The same: finished units that ran again", "%d of %d", repeated, finished)

	morning := time.Now()
	p.restorePower(victims...)
	f.add("The next morning: from the first start until every peer sees all agents", "%.0f s", time.Since(morning).Seconds())
	p.runRounds(f, "A job on that morning", 2, func() {})
}

// chooseVictims returns the stewards and all other agents except some survivors. Those come equally from the even and the odd
// positions, which have different versions in a mixed pool.
func (p *lanPool) chooseVictims(stewards []*daemon, survivors int) (victims []*daemon) {
	spare := [2]int{survivors / 2, survivors - survivors/2}
	for i, a := range p.agents {
		if spare[i%2] > 0 && !slices.Contains(stewards, a) {
			spare[i%2]--
		} else {
			victims = append(victims, a)
		}
	}
	return victims
}
