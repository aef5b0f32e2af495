package verify_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"idlegrid/coordinator/internal/submitter/verify"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// model is a grid whose PCs are numbered from 0. The first of them are the faulty ones.
type model struct {
	pcs, units, faulty int
	size               int     // of the sample
	wrong              float64 // share of a faulty PC's runs; 0: all
	sameWrong          bool    // faulty PCs agree with each other
	greedy             bool    // faulty PCs take every check that they may
	intruding          bool    // PC 0 reports every check, even if it is avoided
	resumed            bool    // the next PC finishes each unit from a checkpoint
	restarted          bool    // the wrong runs have resumed from restart files
	idle, off          int     // the last PCs take no check, or are not even available
	platforms          int     // if set, results depend on a PC's number modulo this
	noise              func(*rand.Rand, uint64) int

	random  *rand.Rand
	batches []int // of each round
}

func pcOf(n int) jobs.AgentID { return jobs.AgentID{byte(n), 1} }

func (m *model) run(unit uint64, pcs ...int) verify.Run {
	r, answer := verify.Run{Unit: unit}, "right"
	if m.noise != nil {
		answer = fmt.Sprint(m.noise(m.random, unit))
	}
	for _, pc := range pcs {
		r.PCs = append(r.PCs, pcOf(pc))
		if pc < m.faulty && (m.wrong == 0 || m.random.Float64() < m.wrong) {
			r.Restarted = m.restarted
			if answer = "wrong"; !m.sameWrong {
				answer += fmt.Sprint(pc)
			}
		}
	}
	if m.platforms > 0 {
		r.Platform = fmt.Sprint(pcs[0] % m.platforms)
	}
	r.Answer = jobs.DigestOf([]byte(answer + r.Platform))
	return r
}

func (m *model) original(unit uint64) verify.Run {
	pc := int(unit) % m.pcs
	if m.resumed {
		return m.run(unit, (pc+1)%m.pcs, pc)
	}
	return m.run(unit, pc)
}

func (m *model) Available() (pcs []jobs.AgentID) {
	for pc := range m.pcs - m.off {
		pcs = append(pcs, pcOf(pc))
	}
	return pcs
}

func (m *model) Originals(_ context.Context, units []uint64) (runs []verify.Run, _ error) {
	for _, unit := range units {
		runs = append(runs, m.original(unit))
	}
	return runs, nil
}

func (m *model) Check(_ context.Context, batches []verify.Batch) ([][]verify.Run, error) {
	m.batches = append(m.batches, len(batches))
	runs := make([][]verify.Run, len(batches))
	for i, b := range batches {
		var takers []int
		for pc := range m.pcs - m.off - m.idle {
			if !slices.Contains(b.Avoid, pcOf(pc)) {
				takers = append(takers, pc)
			}
		}
		if faulty, _ := slices.BinarySearch(takers, m.faulty); m.greedy && faulty > 0 {
			takers = takers[:faulty]
		}
		if m.intruding {
			takers = []int{0}
		}
		for _, unit := range b.Units {
			r := verify.Run{Unit: unit, Problem: "no PC took it"}
			if len(takers) > 0 {
				r = m.run(unit, takers[m.random.IntN(len(takers))])
			}
			runs[i] = append(runs[i], r)
		}
	}
	return runs, nil
}

func (m *model) verify(t *testing.T, seed uint64) *verify.Report {
	t.Helper()
	m.random, m.batches = rand.New(rand.NewPCG(seed, 1)), nil
	sample := verify.NewSample(m.size, m.random)
	for unit := range uint64(m.units) {
		sample.Offer(unit, m.original(unit).PCs)
	}
	report, err := verify.Verify(t.Context(), m, sample)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func TestVerdicts(t *testing.T) {
	anything := func(r *rand.Rand, _ uint64) int { return r.Int() }
	for name, test := range map[string]struct {
		model
		verdict   verify.Verdict
		maxChecks int
	}{
		"honest":                          {model{pcs: 100, units: 2000, size: 40}, verify.Verified, 300},
		"a larger sample":                 {model{pcs: 4, units: 2000, size: 40}, verify.Verified, 40},
		"all units":                       {model{pcs: 2, units: 50, size: 50}, verify.Verified, 50},
		"two platforms":                   {model{pcs: 8, units: 80, platforms: 2}, verify.Verified, 24},
		"half the PCs take nothing":       {model{pcs: 8, units: 80, idle: 4}, verify.Verified, 24},
		"one PC":                          {model{pcs: 1, units: 9}, verify.Incomplete, 0},
		"one PC is on":                    {model{pcs: 3, units: 9, off: 2}, verify.Incomplete, 6},
		"no PC takes a check":             {model{pcs: 3, units: 9, idle: 3}, verify.Incomplete, 0},
		"a PC confirms its own units":     {model{pcs: 4, units: 40, intruding: true}, verify.Incomplete, 36},
		"no third PC":                     {model{pcs: 2, units: 40, faulty: 1}, verify.Undecided, 6},
		"one unit":                        {model{pcs: 6, units: 1, faulty: 1}, verify.Undecided, 4},
		"one faulty PC of three":          {model{pcs: 3, units: 12, faulty: 1}, verify.Faulty, 24},
		"a faulty PC with one unit":       {model{pcs: 30, units: 30, faulty: 1}, verify.Faulty, 80},
		"a faulty PC that is half right":  {model{pcs: 10, units: 400, size: 400, faulty: 1, wrong: 0.5}, verify.Faulty, 700},
		"two of four, different answers":  {model{pcs: 4, units: 60, faulty: 2}, verify.Faulty, 120},
		"two of five, the same answer":    {model{pcs: 5, units: 60, faulty: 2, sameWrong: true, greedy: true}, verify.Faulty, 150},
		"units resumed from a faulty PC":  {model{pcs: 10, units: 100, faulty: 1, resumed: true}, verify.Faulty, 130},
		"five of a hundred":               {model{pcs: 100, units: 2000, faulty: 5}, verify.Faulty, 480},
		"five of a hundred, fast, agreed": {model{pcs: 100, units: 2000, faulty: 5, sameWrong: true, greedy: true}, verify.Faulty, 1500},
		"five of a hundred, fast":         {model{pcs: 100, units: 2000, faulty: 5, greedy: true}, verify.Faulty, 1500},
		"random output":                   {model{pcs: 3, units: 30, noise: anything}, verify.NotReproducible, 18},
		"random output, all units":        {model{pcs: 10, units: 2000, size: 2000, noise: anything}, verify.NotReproducible, 2700},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(10) {
				r := test.verify(t, seed)
				var named, want []jobs.AgentID
				for _, f := range r.Faults {
					named = append(named, f.PC)
				}
				for pc := 0; pc < test.faulty && test.verdict == verify.Faulty; pc++ {
					want = append(want, pcOf(pc))
				}
				if r.Verdict != test.verdict || !slices.Equal(named, want) || r.Checks > test.maxChecks || len(want) > 0 && len(r.Disputes)+len(r.Unchecked) > 0 {
					t.Errorf("seed %d: %s with %d PCs named, %d disputes and %d unchecked units, after %d checks in rounds of %v jobs",
						seed, r.Verdict, len(named), len(r.Disputes), len(r.Unchecked), r.Checks, test.batches)
				}
				if r.Verdict == verify.Verified && r.Confirmed != max(test.size, verify.UnitsPerPC*test.pcs) {
					t.Errorf("seed %d: %d units confirmed", seed, r.Confirmed)
				}
			}
		})
	}
}

func TestRestartedRunsConvictNoPC(t *testing.T) {
	m := model{pcs: 3, units: 12, faulty: 1, restarted: true}
	if r := m.verify(t, 0); len(r.Faults) > 0 || len(r.Disputes) == 0 {
		t.Errorf("%s with %d PCs named and %d disputes", r.Verdict, len(r.Faults), len(r.Disputes))
	}
}

// TestRandomProgramsConvictNoPC uses programs with two possible outputs, for which majorities are common.
func TestRandomProgramsConvictNoPC(t *testing.T) {
	testenv.Slow(t)
	const seeds = 30
	for _, pcs := range []int{3, 4, 5, 8, 20} {
		for _, chance := range []float64{0.5, 0.2, 0.05, -1} {
			m := model{pcs: pcs, units: 30 * pcs, noise: func(r *rand.Rand, unit uint64) int {
				if chance < 0 && unit%uint64(pcs) == 0 && unit < uint64(3*pcs) { // Only three units are random, all of one PC.
					return r.IntN(2)
				} else if r.Float64() < chance {
					return 1
				}
				return 0
			}}
			verdicts := map[verify.Verdict]int{}
			for seed := range uint64(seeds) {
				m.size = int(seed%2) * m.units
				verdicts[m.verify(t, seed).Verdict]++
			}
			if verdicts[verify.Faulty] > 0 || chance == 0.5 && verdicts[verify.NotReproducible] < seeds*9/10 {
				t.Errorf("%d PCs, chance %g: %v", pcs, chance, verdicts)
			}
		}
	}
}

// originalsSeen counts how often each unit is sampled.
type originalsSeen struct {
	*model
	seen []int
}

func (o originalsSeen) Originals(ctx context.Context, units []uint64) ([]verify.Run, error) {
	for _, unit := range units {
		o.seen[unit]++
	}
	return o.model.Originals(ctx, units)
}

func TestSampleIsUniform(t *testing.T) {
	const units, size, draws = 100, 10, 3000
	random := rand.New(rand.NewPCG(1, 1))
	grid := originalsSeen{&model{pcs: 2, off: 2, random: random}, make([]int, units)}
	for range draws {
		sample := verify.NewSample(size, random)
		for unit := range uint64(units) {
			sample.Offer(unit, grid.original(unit).PCs)
		}
		if _, err := verify.Verify(t.Context(), grid, sample); err != nil {
			t.Fatal(err)
		}
	}
	if want := draws * size / units; slices.Min(grid.seen) < want*3/4 || slices.Max(grid.seen) > want*5/4 {
		t.Errorf("expected each unit about %d times: %v", want, grid.seen)
	}
}

func TestMemoryDoesNotGrowWithUnitsTimesPCs(t *testing.T) {
	allocated := func(pcs int) uint64 {
		m := model{pcs: pcs, units: 10_000, size: 10_000}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if r := m.verify(t, 1); r.Confirmed != m.units {
			t.Errorf("%d PCs: %d units are confirmed", pcs, r.Confirmed)
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := allocated(4), allocated(250); many > 2*few {
		t.Errorf("%d bytes were allocated with 4 PCs, and %d with 250", few, many)
	}
}

// TestIncludedUnitsConvictNoPC has a program that rarely gives another answer, and includes units of one PC on which it did.
func TestIncludedUnitsConvictNoPC(t *testing.T) {
	const pcs, units, unlucky = 10, 100_000, 10
	weights, ran := map[uint64]int{}, map[uint64]bool{}
	m := &model{pcs: pcs, random: rand.New(rand.NewPCG(1, 1)), noise: func(_ *rand.Rand, unit uint64) int {
		if weights[unit] == 2 && !ran[unit] {
			ran[unit] = true
			return 1
		}
		return 0
	}}
	sample := verify.NewSample(0, m.random)
	for unit := range uint64(units) {
		sample.Offer(unit, m.original(unit).PCs)
	}
	for n := range uint64(200) {
		weights[n] = 1
	}
	for n := range uint64(unlucky) {
		weights[units/2+n*pcs] = 2
	}
	sample.Include(weights)
	r, err := verify.Verify(t.Context(), m, sample)
	if err != nil || r.Verdict != verify.Undecided || len(r.Disputes) != unlucky || r.Sampled > 150 {
		t.Errorf("got %+v, error %v", r, err)
	}
}
