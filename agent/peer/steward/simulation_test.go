package steward_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	simTick     = 5 * time.Second
	faultsEnd   = 30 * time.Minute
	settleAfter = 2 * time.Minute // from the last fault until all duplicates are resolved
)

// simulation runs one job on five PCs in one thread, so that a seed repeats exactly. PCs restart, owners come and go, the network
// splits, and replies are lost. Stewards share only their records, so each must decide without the others' history.
type simulation struct {
	t          *testing.T
	random     *rand.Rand
	began, now time.Time
	job        *manifest.Manifest
	lengths    []time.Duration // by unit, at the typical speed
	pcs        []*simPC
	members    []peer.Member

	results     []*simResult
	finished    map[uint64]bool
	disturbedAt time.Time
	lostAt      map[uint64]time.Time // by unit: when a restart last ended one of its runs
	stops       int
	history     []string
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	began := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	s := &simulation{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), began: began, now: began, finished: map[uint64]bool{}, lostAt: map[uint64]time.Time{},
	}
	s.job = &manifest.Manifest{Units: 2 + s.random.Uint64N(10), Bundle: 1, Quorum: 1, Retries: 2, Timeout: manifest.MaxTimeout, TimeoutIsDefault: true}
	for range s.job.Units {
		s.lengths = append(s.lengths, time.Duration(10+s.random.IntN(25))*time.Minute)
	}
	for number := range 5 {
		p := &simPC{
			sim: s, number: number, speed: []uint32{800, 1000, 1000, 1700}[s.random.IntN(4)],
			steward: steward.NewSimulatedSteward(t, s.job), records: map[*simResult]bool{},
		}
		p.restart()
		s.pcs = append(s.pcs, p)
		s.members = append(s.members, peer.Member{ID: steward.SimulatedAgent(number), Role: peer.Agent, Class: peer.Office, Reachable: true})
	}
	return s
}

func (s *simulation) logf(format string, args ...any) {
	s.history = append(s.history, s.now.Sub(s.began).String()+" "+fmt.Sprintf(format, args...))
}

func (s *simulation) failf(format string, args ...any) {
	s.logf(format, args...)
	s.t.Fatal(strings.Join(s.history, "\n"))
}

func (s *simulation) run() *simulation {
	for len(s.finished) < len(s.lengths) {
		s.now = s.now.Add(simTick)
		switch elapsed := s.now.Sub(s.began); {
		case elapsed < faultsEnd && s.random.IntN(30) == 0:
			s.injectFault()
		case elapsed == faultsEnd:
			s.endFaults()
		case elapsed > faultsEnd+90*time.Minute: // The slowest PC can run the longest unit twice in that time.
			s.failf("the job does not finish")
		}
		if s.isSplit() {
			s.disturbedAt = s.now
		}
		for _, p := range s.pcs {
			p.compute()
		}
		for _, i := range s.random.Perm(len(s.pcs)) {
			s.pcs[i].decide()
		}
		if s.now.Sub(s.disturbedAt) >= settleAfter {
			s.checkDuplicates()
		}
	}
	return s
}

func (s *simulation) isSplit() bool {
	return slices.ContainsFunc(s.pcs, func(p *simPC) bool { return p.side != s.pcs[0].side })
}

func (s *simulation) injectFault() {
	s.disturbedAt = s.now
	switch p := s.pcs[s.random.IntN(len(s.pcs))]; s.random.IntN(6) {
	case 0:
		s.logf("PC %d restarts", p.number)
		for _, r := range p.runs {
			s.lostAt[r.unit] = s.now
		}
		p.restart()
	case 1:
		s.logf("all stewards are new")
		for _, p := range s.pcs {
			p.steward.Restart()
		}
	case 2, 3:
		p.inUse = !p.inUse
		p.giveBackAt = s.now.Add(time.Duration(s.random.IntN(2)) * 10 * time.Minute) // A PC that sleeps releases its leases at once.
		s.logf("PC %d is in use: %v", p.number, p.inUse)
	default:
		s.splitOrHeal()
	}
}

func (s *simulation) splitOrHeal() {
	sides, heal := make([]int, len(s.pcs)), s.isSplit()
	for i, p := range s.pcs {
		if !heal {
			sides[i] = s.random.IntN(3)
		}
		p.side = sides[i]
	}
	s.logf("the PCs are on sides %v", sides)
	s.spreadResults()
}

func (s *simulation) endFaults() {
	s.logf("the faults end")
	for _, p := range s.pcs {
		p.side, p.inUse = 0, false
	}
	s.disturbedAt = s.now
	s.spreadResults()
}

// call returns nil if the request or its reply is lost.
func (s *simulation) call(from *simPC, to peer.Member, req *gridv1.ExchangeRequest) *gridv1.ExchangeReply {
	host := s.pcs[slices.IndexFunc(s.members, func(m peer.Member) bool { return m.ID == to.ID })]
	if host.side != from.side {
		return nil
	}
	if reply := host.steward.Exchange(from.number, req, s.now); !s.isSplit() || s.random.IntN(10) > 0 {
		return reply
	}
	return nil
}

func (s *simulation) addResult(r *simResult) {
	s.logf("PC %d finishes unit %d", r.pc, r.unit)
	s.results, s.finished[r.unit] = append(s.results, r), true
	s.spreadResults()
}

func (s *simulation) spreadResults() {
	for _, r := range s.results {
		for _, p := range s.pcs {
			if !p.records[r] && p.side == s.pcs[r.pc].side {
				p.records[r] = true
				p.steward.RecordSuccess(r.pc, r.unit, r.took)
			}
		}
	}
}

// rivals returns the other runs of a run's unit.
func (s *simulation) rivals(of *simRun) (runs []*simRun) {
	for _, p := range s.pcs {
		for _, r := range p.runs {
			if r != of && r.unit == of.unit {
				runs = append(runs, r)
			}
		}
	}
	return runs
}

// checkStop fails if a steward has stopped the furthest run of an open unit. A steward's knowledge can be one heartbeat old.
func (s *simulation) checkStop(r *simRun) {
	s.logf("PC %d must stop unit %d after %s", r.pc.number, r.unit, r.work)
	if s.finished[r.unit] || s.now.Sub(r.Started) < steward.MinWorkToKeep || s.now.Sub(s.lostAt[r.unit]) <= steward.DefaultTTL {
		return
	}
	s.stops++
	if r.copy && (r.Frozen() || r.FrozenFor() > 0) {
		return // A hindered copy makes room for another one.
	}
	if !slices.ContainsFunc(s.rivals(r), func(other *simRun) bool { return other.work+2*steward.DefaultPeriod >= r.work }) {
		s.failf("that was the furthest run")
	}
}

// checkDuplicates fails if a run continues without a reason, although another one is clearly further.
func (s *simulation) checkDuplicates() {
	for _, p := range s.pcs {
		for _, r := range p.runs {
			for _, leader := range s.rivals(r) {
				if !r.Frozen() && !leader.Frozen() && !s.finished[r.unit] && leader.work > r.work+time.Minute && s.mustWin(leader, r) {
					s.failf("PC %d still runs unit %d behind PC %d", p.number, r.unit, leader.pc.number)
				}
			}
		}
	}
}

// mustWin reports whether a further run is steady enough to stop another one.
func (s *simulation) mustWin(leader, other *simRun) bool {
	isHindered := func(r *simRun) bool { return r.FrozenFor()+settleAfter > r.work*1000/time.Duration(r.pc.speed) }
	if isHindered(leader) || leader.copy && isHindered(other) {
		return false // The copy of a hindered run starts no contest, so frozen time may hide which one is behind.
	}
	uninterrupted := func(r *simRun) time.Duration { return (r.work - r.keptWork) * 1000 / time.Duration(r.pc.speed) }
	return leader.keptWork == 0 && !leader.copy || uninterrupted(leader) >= min(uninterrupted(other), steward.SteadyAfter+settleAfter)
}

func TestFurthestRunSurvivesRestartsAndPartitions(t *testing.T) {
	testenv.Slow(t)
	ran, stops := 0, 0
	for seed := range uint64(1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { ran, stops = ran+1, stops+newSimulation(t, seed).run().stops })
	}
	if t.Logf("%d seeds stopped %d duplicates", ran, stops); stops < ran/2 {
		t.Error("the faults cause too few duplicates to test the rule")
	}
}

func TestSimulationRepeats(t *testing.T) {
	for seed := range uint64(20) {
		if first, second := newSimulation(t, seed).run(), newSimulation(t, seed).run(); !slices.Equal(first.history, second.history) {
			t.Errorf("seed %d gives two histories:\n%q\n%q", seed, first.history, second.history)
		}
	}
}
