// A fifth of the time that a simulation takes is that of the handshakes' key exchange.
//go:debug tlsmlkem=0

package gridtest_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// How many seeds are simulated, unless CHAOS_SEEDS says otherwise, CHAOS_SEED being the first. Each is an hour, or as
// many as CHAOS_HOURS says: the whole day, 24, is what `make days` asks for.
const (
	firstSeed = 1
	seeds     = 1
	hours     = 1
)

// The machines of a simulation.
const (
	servers  = 4
	desktops = 10
	laptops  = 6
)

// TestChaos simulates an office in virtual time, for each seed another: machines come and go by a schedule, jobs are
// submitted, cancelled, expire and are sealed, and faults strike. Each is drawn so that it matters at the moment at
// which it strikes, and shows that it took effect. Then everything is mended, everyone comes back, and the invariants
// are checked, see check. A laptop whose lid is closed is one whose power is cut. In a whole day, two desktops sleep at night
// and may be woken, see sleepers.
func TestChaos(t *testing.T) {
	testenv.Slow(t)
	if testing.Short() {
		t.Skip("an office of twenty agents takes too long for -short: see make race-office")
	}
	length := time.Duration(setting(t, "CHAOS_HOURS", hours)) * time.Hour
	first := setting(t, "CHAOS_SEED", firstSeed)
	percent := debug.SetGCPercent(1000) // twenty agents have little on their heaps, and make much garbage
	t.Cleanup(func() { debug.SetGCPercent(percent) })
	for seed := range uint64(setting(t, "CHAOS_SEEDS", seeds)) {
		t.Run(fmt.Sprint(uint64(first)+seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(beginning(length))) // before there is any certificate or job
				newChaos(t, uint64(first)+seed, length).run()
			})
		})
	}
}

// morning is the hour at which a simulated day begins.
const morning = 7

// beginning returns when a simulation begins by the local time, which agents go by too: what is not urgent waits while
// PCs go on and off. A bubble's clock starts at midnight, Greenwich time. An hour begins at ten, so that nothing waits in it.
func beginning(length time.Duration) time.Time {
	hour := morning
	if length <= time.Hour {
		hour = 10
	}
	y, m, d := time.Now().Date()
	return time.Date(y, m, d+1, hour, 0, 0, 0, time.Local) // tomorrow: west of Greenwich today is nearly over
}

func setting(t *testing.T, name string, otherwise int) int {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("%s is %q, expected a number above 0", name, text)
	}
	return n
}

// chaos is one simulation. One goroutine does everything but what runs the units.
type chaos struct {
	*gridtest.Grid
	t       *testing.T
	seed    uint64
	begun   time.Time
	length  time.Duration
	plan    []planned // what is to be done, the next first
	users   []*gridtest.User
	jobs    []*work
	on      map[*gridtest.Machine]bool // by the schedule
	struck  map[*gridtest.Machine]bool // by a fault, which lasts
	cut     bool                       // ways are cut, or must not be
	healing bool                       // all faults end
	pending map[string]bool            // faults that have not struck
	active  map[string]func()          // faults that last, and what ends them
	hit     []hit                      // runs that faults ended
	spells  []*spell                   // of all faults
	turned  []time.Time                // when owners started machines, returned to them or shut them down
	visits  int                        // times that an owner returned to a working PC
	once    onceThere
	bait    *work             // that an agent is to lie about
	said    []record.Envelope // by submitters: cancels, seals, and what only a later version knows

	mu        sync.Mutex // guards everything below
	byProgram map[jobs.Digest]*work
	knew      map[knowing]bool // who was seen to know that a job has ended
	wrong     []string         // what happened and must not

	breaking   *gridtest.Machine // see breakingPC; nil: none
	failedRuns int               // of that PC
}

// knowing is a machine and a job.
type knowing struct {
	*gridtest.Machine
	*work
}

// planned is something to do.
type planned struct {
	at time.Time
	do func()
}

// work is a job of a simulation.
type work struct {
	*gridtest.Job
	units   uint64
	takes   time.Duration // of a unit, about
	ended   time.Time     // cancelled, sealed or expired
	all     time.Time     // when every machine that was on knew that it was cancelled or sealed
	lied    bool          // an agent reports wrong outcomes of its units
	collect bool          // its submitter does not wait until the day is over to get its results
	acked   acked         // what must not be lost
	ignored int           // samples in a row at which nothing of it ran or was acknowledged, while an agent was idle
}

// over reports whether the job is cancelled, sealed or expired.
func (w *work) over() bool { return !w.ended.IsZero() || !time.Now().Before(w.Manifest.Expires) }

func newChaos(t *testing.T, seed uint64, length time.Duration) *chaos {
	c := &chaos{
		Grid: gridtest.NewSeeded(t, seed), t: t, seed: seed, begun: time.Now(), length: length,
		on: map[*gridtest.Machine]bool{}, struck: map[*gridtest.Machine]bool{}, pending: map[string]bool{}, active: map[string]func(){},
		byProgram: map[jobs.Digest]*work{}, knew: map[knowing]bool{}, once: onceThere{},
	}
	c.OwnersAway = true // except for ownedPCs
	c.Work(c.work)
	for i := range servers + desktops + laptops {
		class := peer.AlwaysOn
		switch {
		case i >= servers+desktops:
			class = peer.Laptop
		case i >= servers:
			class = peer.Office
		}
		c.Add(class)
	}
	c.users = []*gridtest.User{c.User, c.NewUser(peer.Submitter, "bob"), c.NewUser(peer.Submitter, "carol")}
	return c
}

// run is the whole of a simulation.
func (c *chaos) run() {
	defer func() {
		if c.t.Failed() {
			c.t.Logf("once more, this one alone: TEST_SUITE=nightly CHAOS_SEED=%d CHAOS_SEEDS=1 CHAOS_HOURS=%d go test -run TestChaos ./coordinator/internal/gridtest",
				c.seed, c.length/time.Hour)
		}
	}()
	for _, m := range c.Agents[:servers] {
		c.on[m] = true
		m.Start()
	}
	c.AwaitPool(servers)
	c.planOwners()
	c.planSleepers()
	c.schedule()
	c.submissions()
	c.drawFaults()
	for now := c.begun; now.Before(c.begun.Add(c.length)); now = now.Add(sampleEvery) {
		c.at(now.Sub(c.begun), c.sample)
	}
	for len(c.plan) > 0 && c.plan[0].at.Before(c.begun.Add(c.length)) {
		next := c.plan[0]
		c.plan = c.plan[1:]
		time.Sleep(time.Until(next.at))
		next.do()
	}
	c.heal()
	c.check()
}

// at plans something, so long after the begin.
func (c *chaos) at(after time.Duration, do func()) {
	p := planned{c.begun.Add(after), do}
	i, _ := slices.BinarySearchFunc(c.plan, p, func(a, b planned) int {
		return cmp.Or(a.at.Compare(b.at), -1) // behind what is planned for the same moment
	})
	c.plan = slices.Insert(c.plan, i, p)
}

// in plans something, so long after now.
func (c *chaos) in(wait time.Duration, do func()) { c.at(time.Since(c.begun)+wait, do) }

// between draws a time.
func (c *chaos) between(least, most time.Duration) time.Duration {
	return least + time.Duration(c.Rand.Int64N(int64(most-least)))
}

// schedule plans when machines are on. A day begins in the morning. An hour has everyone in from its first minutes on,
// and some leave before it ends. A few desktops stay on over night: there are faults that matter to six machines or
// more only.
func (c *chaos) schedule() {
	clock := func(h, m int) time.Duration { return time.Duration(h-morning)*time.Hour + time.Duration(m)*time.Minute }
	for i, m := range c.Agents[servers:] {
		arrive, leave := clock(8, 30)+c.between(-20*time.Minute, 30*time.Minute), clock(18, 0)+c.between(-30*time.Minute, 20*time.Minute)
		if c.length <= time.Hour {
			arrive, leave = c.between(0, 3*time.Minute), c.between(50*time.Minute, 2*time.Hour)
		} else if forgotten := i < 3 || m.Class() == peer.Office && c.Rand.IntN(5) == 0; forgotten && m.Power == nil {
			leave = 30 * time.Hour
		}
		c.at(arrive, func() { c.turn(m, true) })
		c.at(leave, func() { c.turn(m, false) })
		if m.Class() == peer.Laptop {
			for _, nap := range []time.Duration{clock(12, 0), c.between(clock(9, 30), clock(11, 0)), c.between(clock(13, 30), clock(16, 0))} {
				nap = min(nap, arrive+c.between(c.length/8, c.length/2)) + c.between(0, c.length/100)
				c.at(nap, func() { c.sleep(m) })
				c.at(nap+c.between(c.length/100, c.length/12), func() { c.turn(m, c.Rand.IntN(20) > 0) })
			}
		}
	}
}

// turn has the owner of a machine start it or shut it down.
func (c *chaos) turn(m *gridtest.Machine, on bool) {
	c.on[m] = on
	c.bring(m)
}

// bring has a machine be on or off as it should, unless a fault has it.
func (c *chaos) bring(m *gridtest.Machine) {
	if c.struck[m] || c.sleepOrWake(m) || m.On() == c.on[m] {
		return
	}
	c.turned = append(c.turned, time.Now())
	if m.On() {
		m.Stop()
	} else {
		m.Start()
	}
}

// sleep has a laptop's lid closed in the middle of a sentence.
func (c *chaos) sleep(m *gridtest.Machine) {
	if c.struck[m] || !m.On() {
		return
	}
	c.on[m] = false
	c.down(m)
}

// down cuts the power of machines, of all at the same time.
func (c *chaos) down(machines ...*gridtest.Machine) {
	now := time.Now()
	c.spells = append(c.spells, &spell{now, now})
	for _, r := range c.InHand(machines...) {
		c.hit = append(c.hit, hit{r, now, len(machines) == 1, c.heldElsewhere(r, machines)})
	}
	for _, m := range machines {
		c.once[m] = c.kept(m)
		c.Net.Stop(m.IP)
	}
	var gone sync.WaitGroup
	for _, m := range machines {
		gone.Go(m.Cut)
	}
	gone.Wait()
}

// up starts machines that down has cut, unless they are off by the schedule, and looks that what they had kept is
// there (I23).
func (c *chaos) up(machines ...*gridtest.Machine) {
	for _, m := range machines {
		delete(c.struck, m)
		c.bring(m)
		if m.On() {
			c.once.after(c, m)
		}
	}
}

// submissions plans jobs: long units all the time, so that some run wherever a fault strikes, and short ones
// in between.
func (c *chaos) submissions() {
	long := func() {
		c.submit(uint64(24+c.Rand.IntN(24)), c.between(10*time.Minute, 30*time.Minute), 0, nil)
	}
	short := func() {
		c.submit(uint64(60+c.Rand.IntN(120)), c.between(5*time.Second, 30*time.Second), 0, func(m *manifest.Manifest) {
			m.Bundle = uint32(1 + c.Rand.IntN(5))
		})
	}
	if c.length <= time.Hour {
		long = func() { c.submit(uint64(40+c.Rand.IntN(20)), c.between(2*time.Minute, 5*time.Minute), 0, nil) }
		c.at(0, long)
		c.at(4*time.Minute, short)
		c.at(20*time.Minute, long)
		c.at(38*time.Minute, long)
		return
	}
	c.at(0, long)
	for h := 90 * time.Minute; h < 12*time.Hour; h += time.Hour {
		c.at(h+c.between(0, 20*time.Minute), long)
		c.at(h+c.between(20*time.Minute, 50*time.Minute), short)
	}
	for h := 13 * time.Hour; h < 22*time.Hour; h += time.Hour { // at night few are on, who would be idle soon
		c.at(h, long)
	}
}

// submit has one of the submitters submit a job once the coordinator is there.
func (c *chaos) submit(units uint64, takes, lives time.Duration, change func(*manifest.Manifest)) {
	if !c.Coordinator.On() {
		c.in(time.Minute, func() { c.submit(units, takes, lives, change) })
		return
	}
	c.submitBy(c.users[c.Rand.IntN(len(c.users))], units, takes, lives, change)
}

// submitBy has somebody submit a job at once.
func (c *chaos) submitBy(by *gridtest.User, units uint64, takes, lives time.Duration, change func(*manifest.Manifest)) *work {
	program := fmt.Appendf(nil, "program %d of seed %d", len(c.jobs), c.seed)
	w := &work{units: units, takes: takes, acked: acked{}}
	c.mu.Lock()
	c.byProgram[jobs.DigestOf(program)] = w
	c.mu.Unlock()
	w.Job = by.SubmitProgram(program, units, func(m *manifest.Manifest) {
		m.Name = fmt.Sprint("job-", len(c.jobs))
		m.Expires = m.Created.Add(7 * 24 * time.Hour)
		if lives > 0 {
			m.Expires = m.Created.Add(lives.Truncate(time.Second))
		}
		m.Timeout, m.Checkpoint = 3*time.Hour, c.interval()
		if change != nil {
			change(m)
		}
	})
	c.jobs = append(c.jobs, w)
	if c.length > time.Hour && c.Rand.IntN(3) > 0 {
		w.collect = true
		c.in(c.between(time.Hour, 3*time.Hour), func() { c.collect(w) })
	}
	return w
}

// collect has the submitter of a job get its results and seal it, as soon as he can.
func (c *chaos) collect(w *work) {
	if w.collect && !w.over() && !c.sealed(w) && time.Since(c.begun) < c.length-time.Hour {
		c.in(10*time.Minute, func() { c.collect(w) })
	}
}

// work is what becomes of a unit. It is called by many at once.
func (c *chaos) work(u gridtest.Unit) gridtest.Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.byProgram[u.Program]
	if c.knew[knowing{u.On, w}] {
		c.wrong = append(c.wrong, fmt.Sprintf("I8: %s starts unit %d of a job that it knows has ended", u.On.IP, u.Number))
	}
	takes := w.takes + time.Duration(u.Number%7)*w.takes/20 // so that not all end at once
	switch u.On {
	case c.brokenPC():
		return gridtest.Result{Failure: jobs.Failure{Kind: jobs.FailureTrap, Text: "illegal instruction"}}
	case c.breaking:
		c.failedRuns++
		return missingLibrary(u)
	case c.slowPC():
		// It saves no checkpoints: they count progress in time, and so would be ahead of the whole unit on other PCs.
		return gridtest.Result{Takes: slowdown * takes, Outcome: gridtest.Compute(u.Program, u.Number)}
	}
	return gridtest.Result{Takes: takes, Outcome: gridtest.Compute(u.Program, u.Number), Saves: true}
}

// slowdown is how many times longer units take on the slow PC.
const slowdown = 10

// brokenPC returns the desktop on which every unit fails at once.
func (c *chaos) brokenPC() *gridtest.Machine { return c.Agents[servers] }

// slowPC returns the desktop that is much slower than the others.
func (c *chaos) slowPC() *gridtest.Machine { return c.Agents[servers+1] }

// running returns the live jobs with units at work on some machines, or on any.
func (c *chaos) running(on ...*gridtest.Machine) []*work {
	if len(on) == 0 {
		on = c.Agents
	}
	var out []*work
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.InHand(on...) {
		if w := c.byProgram[r.Program]; !w.over() && !slices.Contains(out, w) {
			out = append(out, w)
		}
	}
	slices.SortFunc(out, func(a, b *work) int { return jobs.Digest(a.ID).Compare(jobs.Digest(b.ID)) })
	return out
}

// pick draws one of a list.
func pick[T any](r *rand.Rand, list []T) (one T, ok bool) {
	if len(list) == 0 {
		return one, false
	}
	return list[r.IntN(len(list))], true
}

// free returns the machines that are on, and that no fault has.
func (c *chaos) free() []*gridtest.Machine {
	return slices.DeleteFunc(c.On(), func(m *gridtest.Machine) bool { return c.struck[m] })
}

// busy returns those free machines that run units.
func (c *chaos) busy() []*gridtest.Machine {
	return slices.DeleteFunc(c.free(), func(m *gridtest.Machine) bool { return len(c.InHand(m)) == 0 })
}

// say has a submitter say something of his job to a machine that is on, and to its stewards, as gridctl does: a machine that
// keeps none of the job may go home before it has told anybody.
func (c *chaos) say(w *work, typ string, to *gridtest.Machine) {
	said := word(w.Job, typ, w.By)
	c.said = append(c.said, said.Envelope)
	told := append(w.Stewards(jobs.ShardID{Job: w.ID}), to)
	for _, m := range c.free() {
		if slices.Contains(told, m) && c.knows(m, w) {
			push(c.t, w.By, m, said)
		}
	}
	w.ended = time.Now()
}

// heal ends all faults and brings everyone back.
func (c *chaos) heal() {
	c.healing = true
	for _, name := range sortedKeys(c.active) {
		c.finish(name)
	}
	for _, m := range c.Agents {
		c.on[m] = true
	}
	c.up(c.Agents...)
}
