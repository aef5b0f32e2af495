package e2e_test

import (
	"slices"
	"testing"
	"time"

	"idlegrid/jobs/testenv"
)

const (
	outageLength = 100 * time.Second
	// outageRecovery is how long after an outage a unit may still have several runs.
	outageRecovery = 2 * time.Minute
	// stewardDowntime is how long the killed steward stays off. The outage ends in the middle of it.
	stewardDowntime = 20 * time.Second
)

func TestOutageInAMixedPool(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	released := releasedPrograms(t)
	p := newOutagePool(t, released, "", released, "")
	p.disrupt()
	p.logRunsUntil(outageRecovery)
	p.job.checkResults()
}

func TestOutageLeavesOneRunOfEachUnit(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	p := newOutagePool(t, "", "", "", "")
	furthest := p.disrupt()
	p.logRunsUntil(outageRecovery)
	if !p.job.runsEachUnitOnce() {
		t.Errorf("%s after the outage, %d units have the runs %v", outageRecovery, p.job.units, p.job.runs())
	}
	p.job.checkAlive("after the outage", furthest)
	p.job.checkResults()
}

// outagePool is a pool with default leases, in which a job occupies half of the slots.
type outagePool struct {
	*lanPool
	job       steadyJob
	outageEnd time.Time
}

// newOutagePool starts an agent from each folder of programs, and the job.
func newOutagePool(t *testing.T, versions ...string) *outagePool {
	t.Helper()
	p := &outagePool{lanPool: newLANPool(t, 10*time.Minute)}
	for _, programs := range versions {
		p.joinHost(programs, 2).start()
	}
	p.awaitEligible(len(versions))
	p.job = p.startSteadyJob(len(versions), outageLength+outageRecovery+time.Minute)
	return p
}

// disrupt cuts up to two working agents off, so that the steward starts their units again elsewhere. It kills that steward shortly
// before the outage ends, and restarts it afterwards. It returns the first runs, except those that died with the steward.
func (p *outagePool) disrupt() (furthest []unitRun) {
	p.t.Helper()
	steward := p.stewardsOf(p.job.id)[0]
	furthest = slices.DeleteFunc(p.job.runs(), func(r unitRun) bool { return r.agent == steward.name })
	cutOff := []string{furthest[0].agent, furthest[len(furthest)-1].agent}
	p.t.Logf("the steward is %s; cutting off %v", steward.name, cutOff)
	for _, name := range cutOff {
		p.lan.setCut(p.hosts[name], true)
	}
	p.outageEnd = time.Now().Add(outageLength)

	p.logRunsUntil(-stewardDowntime / 2)
	if len(p.job.runs()) <= p.job.units {
		p.t.Fatal("the outage has caused no duplicate run, so the test would prove nothing")
	}
	steward.kill()
	p.logRunsUntil(0)
	for _, name := range cutOff {
		p.lan.setCut(p.hosts[name], false)
	}
	p.logRunsUntil(stewardDowntime / 2)
	steward.start()
	return furthest
}

// logRunsUntil waits until a time relative to the end of the outage, and logs each change of the runs.
func (p *outagePool) logRunsUntil(offset time.Duration) {
	var last []unitRun
	for ; time.Since(p.outageEnd) < offset; time.Sleep(time.Second) {
		if runs := p.job.runs(); !slices.Equal(runs, last) {
			p.t.Logf("%+4.0f s: %d runs: %v", time.Since(p.outageEnd).Seconds(), len(runs), runs)
			last = runs
		}
	}
}
