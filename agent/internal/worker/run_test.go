package worker

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// distant is a network over which a blob takes an hour.
type distant struct {
	Blobs
	to   *blobs.Dir
	data []byte
}

func (n distant) Fetch(ctx context.Context, claim blobs.Claim, b jobs.Blob, _ []peer.Member) error {
	select {
	case <-time.After(time.Hour):
		return n.to.Put(claim, b, bytes.NewReader(n.data))
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// TestLargeProgramsTakeTheirTime: what is on its way is not given up because it takes long, or because the owner needs the
// machine now and then; only when its units go back.
func TestLargeProgramsTakeTheirTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(6, 1)
		var err error
		if d.o.Dir, err = blobs.OpenDir(t.TempDir(), 0); err != nil {
			t.Fatal(err)
		}
		defer d.o.Dir.Close()
		data := []byte("program")
		d.o.Blobs = distant{to: d.o.Dir, data: data}
		m := d.s.job.Manifest
		m.Runtime, m.Program, m.SuccessCodes = manifest.RuntimeWasm, jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}, []uint32{0}
		p := &program{}
		d.programs[d.s.id.Job] = p
		d.lend(0, 6)
		d.startUnits(t.Context(), d.now)
		d.mustOffer(t, Offer{Slots: 1, GiveBack: true})
		for range 5 {
			d.mustOffer(t, Offer{})
			time.Sleep(5 * time.Minute)
			d.mustOffer(t, Offer{Slots: 2})
			time.Sleep(5 * time.Minute)
		}
		d.event()
		if !p.startable() || len(d.s.bundles) != 6 {
			t.Errorf("it can start: %v, %d bundles are held", p.startable(), len(d.s.bundles))
		}
		p.ready = nil
		if err := d.o.Dir.Delete(m.Program.Digest); err != nil {
			t.Fatal(err)
		}
		d.startUnits(t.Context(), d.now)
		begun := time.Now()
		d.mustOffer(t, Offer{GiveBack: true})
		d.event()
		if took := time.Since(begun); took > 0 || p.startable() || len(d.s.bundles) > 0 {
			t.Errorf("after %s it can start: %v, %d bundles are held", took, p.startable(), len(d.s.bundles))
		}
	})
}

// compiler is a Runner that compiles until a test lets it end.
type compiler struct {
	stuck
	began, end chan struct{}
}

func (c compiler) Prepare(context.Context, *executor.Program) error {
	close(c.began)
	<-c.end
	return nil
}

// TestP9CompilingIsWork: an owner who comes back while a program is compiled is looked for as closely as when units run.
func TestP9CompilingIsWork(t *testing.T) {
	d := newDesk(6, 1)
	c := compiler{began: make(chan struct{}), end: make(chan struct{})}
	var told []bool
	d.o.Runner, d.o.Working = c, func(yes bool) { told = append(told, yes) }
	var err error
	if d.o.Dir, err = blobs.OpenDir(t.TempDir(), 0); err != nil {
		t.Fatal(err)
	}
	defer d.o.Dir.Close()
	data := []byte("program")
	m := d.s.job.Manifest
	m.Runtime, m.Program, m.SuccessCodes = manifest.RuntimeWasm, jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}, []uint32{0}
	if err := d.o.Dir.Put(blobs.Claim{Job: d.s.id.Job, Kind: blobs.Cached}, m.Program, bytes.NewReader(data)); err != nil {
		t.Fatal(err)
	}
	d.programs[d.s.id.Job] = &program{}
	d.lend(0, 6)
	d.startUnits(t.Context(), d.now)
	<-c.began
	if len(d.nudges) == 0 {
		t.Error("the worker makes no step to say so")
	}
	d.tellWorking()
	d.mustOffer(t, Offer{}) // then it stands frozen
	d.tellWorking()
	d.mustOffer(t, Offer{Slots: 2})
	d.tellWorking()
	close(c.end)
	d.oneEvent(t)
	d.tellWorking()
	if !slices.Equal(told, []bool{true, false, true, false}) {
		t.Errorf("told that it works: %v", told)
	}
}

// nobodyHas is a network in which nobody has a blob.
type nobodyHas struct{ Blobs }

func (nobodyHas) Fetch(context.Context, blobs.Claim, jobs.Blob, []peer.Member) error {
	return jobs.Errorf(jobs.NotFound, "nobody has it")
}

// TestProgramIsReadAgain: its file could not be read for a moment, as while others have it open, and nobody else has it.
func TestProgramIsReadAgain(t *testing.T) {
	dir, err := blobs.OpenDir(t.TempDir(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	d, data := newDesk(1, 1), []byte("program")
	d.o.Dir, d.o.Blobs = dir, nobodyHas{}
	b, claim := jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}, blobs.Claim{Job: d.s.id.Job, Kind: blobs.Cached}
	if err := dir.Put(claim, b, bytes.NewReader(data)); err != nil {
		t.Fatal(err)
	}
	r, _, err := dir.Open(b.Digest)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Read(make([]byte, 1)); err == nil || dir.Vouches(claim.Job, b.Digest) {
		t.Errorf("it could be read: %v", err)
	}
	if _, err := d.bring(t.Context(), d.s.job, claim, b); err != nil {
		t.Error(err)
	}
	// A stop does not wait until gigabytes of inputs are read, and takes none of them for broken.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := d.bring(ctx, d.s.job, claim, b); !errors.Is(err, context.Canceled) || !dir.Vouches(claim.Job, b.Digest) {
		t.Errorf("when the agent stops: %v, vouched for: %v", err, dir.Vouches(claim.Job, b.Digest))
	}
}

// gated is a Runner whose units each wait for a word, unless their context ends.
type gated struct{ began, word chan string }

func (gated) Prepare(context.Context, *executor.Program) error { return nil }

func (gated) Allow(int) error { return nil }

func (g gated) Run(ctx context.Context, _ *executor.Program, u *executor.Unit) (executor.Result, error) {
	if ctx.Err() != nil {
		return executor.Result{}, context.Cause(ctx)
	}
	g.began <- u.Args[0]
	select {
	case word := <-g.word:
		if word != "" {
			return executor.Result{}, errors.New(word)
		}
		return executor.Result{Times: jobs.Times{Wall: time.Millisecond}}, nil
	case <-ctx.Done():
		return executor.Result{}, context.Cause(ctx)
	}
}

// newSlice returns a desk with one slot that runs the first six of twelve bundles of a unit each.
func newSlice(t *testing.T) (*desk, gated) {
	t.Helper()
	g := gated{began: make(chan string), word: make(chan string)}
	d := newDesk(12, 1)
	d.o.Slots, d.o.Runner = 1, g
	d.s.job.Manifest.Args = []string{"${unit}"}
	d.programs[d.s.id.Job].unit = time.Millisecond
	d.lend(0, 12)
	d.startUnits(t.Context(), d.now)
	if len(d.running) != 1 || len(d.s.queue) != 6 {
		t.Fatalf("%d run, %d units wait, expected that a slot takes half of the twelve", len(d.running), len(d.s.queue))
	}
	return d, g
}

func (d *desk) waiting() (units []uint64) {
	for _, t := range d.s.queue {
		units = append(units, t.unit)
	}
	return units
}

// event takes what a slot ends with, and joins it.
func (d *desk) event() {
	e := <-d.events
	d.tasks.Wait()
	e(d.now)
}

func TestTogether(t *testing.T) {
	d := newDesk(1, 1)
	for _, test := range []struct {
		queued int
		unit   time.Duration
		mixed  bool
		want   int
	}{
		{1000, 0, false, 1},
		{1000, time.Microsecond, false, sliceUnits},
		{1000, time.Microsecond, true, 1},
		{1000, time.Millisecond, false, 10},
		{1000, 6 * time.Millisecond, false, 1},
		{1000, time.Hour, false, 1},
		{20, time.Microsecond, false, 5},
		{1, time.Microsecond, false, 1},
	} {
		s := &shard{queue: make([]task, test.queued)}
		if got := d.together(s, &program{unit: test.unit, mixed: test.mixed}); got != test.want {
			t.Errorf("%+v: %d at once", test, got)
		}
		s.hints = map[uint64][]*records.Note{3: nil}
		if got := d.together(s, &program{unit: test.unit}); got != 1 {
			t.Errorf("%+v: %d at once, where one goes on from a checkpoint", test, got)
		}
	}
}

func TestSlotRunsShortUnitsTogether(t *testing.T) {
	d, g := newSlice(t)
	for _, unit := range []string{"0", "1", "2", "3", "4", "5"} {
		if got := <-g.began; got != unit {
			t.Errorf("unit %s began, expected %s", got, unit)
		}
		g.word <- ""
	}
	d.event()
	if len(d.finished) != 6 || len(d.running) != 0 || !slices.Equal(d.waiting(), []uint64{6, 7, 8, 9, 10, 11}) {
		t.Errorf("%d are finished, %v wait", len(d.finished), d.waiting())
	}
}

// TestLongUnitLetsOthersGo holds that units do not wait behind one that turns out to be long.
func TestLongUnitLetsOthersGo(t *testing.T) {
	d, g := newSlice(t)
	<-g.began
	d.takeBack(d.now.Add(sliceLong - 1))
	if len(d.s.queue) != 6 {
		t.Error("units are taken back at once")
	}
	if wait := d.nextLook(d.now); wait > sliceLong {
		t.Errorf("looks again after %s", wait)
	}
	d.takeBack(d.now.Add(sliceLong))
	if want := []uint64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}; !slices.Equal(d.waiting(), want) {
		t.Errorf("%v wait, expected %v", d.waiting(), want)
	}
	g.word <- ""
	d.event()
	if len(d.finished) != 1 || len(d.s.queue) != 11 {
		t.Errorf("%d are finished, %d wait", len(d.finished), len(d.s.queue))
	}
}

// TestLetOthers: what waits goes back where all slots are taken for long, and no more is asked for then.
func TestLetOthers(t *testing.T) {
	const long = queueLong + time.Second
	for name, test := range map[string]struct {
		runs  []time.Duration // how long each has run
		unit  time.Duration   // what others of the job took
		waits int
	}{
		"first units":                  {[]time.Duration{long, long}, 0, 0},
		"one has just begun":           {[]time.Duration{long, time.Second}, 0, 4},
		"a slot is free":               {[]time.Duration{long}, 0, 4},
		"they end soon":                {[]time.Duration{long, long}, long + time.Second, 4},
		"they end much later":          {[]time.Duration{long, long}, time.Hour, 0},
		"they should have ended":       {[]time.Duration{long, long}, 2 * time.Second, 4},
		"they should have, long since": {[]time.Duration{long, long}, time.Millisecond, 0},
	} {
		d := newDesk(10, 1)
		p := d.programs[d.s.id.Job]
		p.unit = test.unit
		for _, ran := range test.runs {
			r := &run{shard: d.s, program: p, since: d.now.Add(-ran), ahead: make(chan task)}
			close(r.ahead)
			r.current.Store(&task{bundle: &bundle{shard: d.s}})
			d.running[r] = struct{}{}
		}
		d.lend(0, 4)
		d.letOthers(d.now)
		if len(d.s.queue) != test.waits || len(d.s.bundles) != test.waits {
			t.Errorf("%s: %d wait, %d bundles are held", name, len(d.s.queue), len(d.s.bundles))
		}
		if test.waits == 0 && d.hungry(d.now) {
			t.Errorf("%s: asks for more", name)
		}
	}
}

// TestDropWithinASlice holds that what a steward takes back does not begin, and that the others of its slot do.
func TestDropWithinASlice(t *testing.T) {
	d, g := newSlice(t)
	<-g.began
	d.drop(d.s, 2)
	if want := []uint64{1, 3, 4, 5, 6, 7, 8, 9, 10, 11}; !slices.Equal(d.waiting(), want) {
		t.Errorf("%v wait, expected %v", d.waiting(), want)
	}
	d.drop(d.s, 0) // it runs
	d.event()
	if len(d.finished) != 0 || len(d.s.queue) != 10 || len(d.s.bundles) != 10 {
		t.Errorf("%d are finished, %d wait, %d bundles are held", len(d.finished), len(d.s.queue), len(d.s.bundles))
	}
}

// TestStopThatComesLate holds that a unit that was not to be stopped, but was, runs again.
func TestStopThatComesLate(t *testing.T) {
	d, g := newSlice(t)
	<-g.began
	for r := range d.running {
		r.cancel(errDropped)
	}
	d.event()
	if len(d.finished) != 0 || len(d.s.queue) != 12 || d.s.queue[0].unit != 0 {
		t.Errorf("%d are finished, %v wait", len(d.finished), d.waiting())
	}
}

func TestFaultWithinASlice(t *testing.T) {
	d, g := newSlice(t)
	<-g.began
	g.word <- ""
	<-g.began
	g.word <- "disk"
	d.event()
	if len(d.finished) != 1 || len(d.s.queue) != 0 || len(d.s.bundles) != 1 || !d.s.restUntil.After(d.now) {
		t.Errorf("%d are finished, %d wait, %d bundles are held", len(d.finished), len(d.s.queue), len(d.s.bundles))
	}
}

// TestFlushAtTheEnd holds that the last outcomes do not wait for others.
func TestFlushAtTheEnd(t *testing.T) {
	d := newDesk(3, 1)
	d.lend(0, 2)
	d.finishUnits(1, 1)
	if d.flushDue(d.now) || !d.flushDue(d.now.Add(maxFlushAfter)) {
		t.Error("with units at hand, what is finished does not wait for them")
	}
	d.finishUnits(1, 1)
	if d.s.asking, d.s.wanting = true, true; d.flushDue(d.now) {
		t.Error("does not wait for what a steward may lend")
	}
	if d.s.asking = false; !d.flushDue(d.now) {
		t.Error("waits for nothing")
	}
}

// TestWakeIsFollowedAtOnce holds that an agent that asked in vain asks again when it is woken, at once and then not
// too often, also where the wake overtakes the answer.
func TestWakeIsFollowedAtOnce(t *testing.T) {
	d := newDesk(10, 1)
	job, reply := d.s.id.Job, &gridv1.ExchangeReply{Open: 10, AgainMs: 15000}
	d.s.askedAt = d.now
	d.answered(d.s, reply, true, d.now)
	asksAt := func(what string, want time.Duration) {
		t.Helper()
		if got := d.workDue(d.s, d.now).Sub(d.now); got != want {
			t.Errorf("%s: asks after %s, expected %s", what, got, want)
		}
	}
	asksAt("in vain", askEvery)
	d.now = d.now.Add(100 * time.Millisecond)
	d.woken(job, d.now)
	asksAt("a wake", 0)

	d.s.askedAt, d.s.asking = d.now, true
	d.now = d.now.Add(time.Millisecond)
	d.s.asking = false
	d.answered(d.s, reply, true, d.now)
	d.woken(job, d.now)
	asksAt("another wake", wakeEvery-time.Millisecond)
	d.woken(job, d.now)
	asksAt("a third one", wakeEvery-time.Millisecond)

	d.now = d.now.Add(2 * wakeEvery)
	d.s.askedAt, d.s.asking = d.now, true
	d.now = d.now.Add(30 * time.Millisecond)
	d.woken(job, d.now)
	d.s.asking = false
	d.answered(d.s, reply, true, d.now)
	asksAt("a wake before the answer", 0)
}

// TestOverdueUnitsCauseNoBusyLoop has exactly lowWater of work queued behind units that should have ended already.
func TestOverdueUnitsCauseNoBusyLoop(t *testing.T) {
	d := newDesk(10, 1)
	p := d.programs[d.s.id.Job]
	p.unit, d.s.askedAt = lowWater, d.now
	d.lend(0, 2)
	for range 2 {
		d.running[&run{shard: d.s, program: p, since: d.now.Add(-time.Second)}] = struct{}{}
	}
	if wait := d.nextLook(d.now); wait != minAsk {
		t.Errorf("the next step is in %s, expected %s", wait, minAsk)
	}
}
