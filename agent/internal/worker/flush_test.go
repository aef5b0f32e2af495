package worker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"pgregory.net/rapid"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// TestBacklog is the law of what is held: whatever happens, backlog counts the bytes of exactly those outcomes
// that are not kept yet, their bundles are held until all are, and at the end nothing is left behind. All CPU time of units
// that ended is in a report, or on its way to one, or to be reported as lost.
func TestBacklog(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := newDesk(40, 4)
		ended, reported := time.Duration(0), time.Duration(0)
		var flushing []draft
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			switch rapid.IntRange(0, 8).Draw(t, "what") {
			case 0, 1:
				d.lend(rapid.Uint64Range(0, 9).Draw(t, "bundle"), 1)
			case 2, 3:
				ended += d.finishUnits(rapid.IntRange(1, 6).Draw(t, "units"), 10)
			case 4:
				d.drop(d.s, rapid.Uint64Range(0, 9).Draw(t, "dropped"))
			case 5:
				if len(d.finished) > 0 {
					flushing = append(flushing, draft{shard: d.s, parts: d.take(), spend: d.s.spend.take()})
				}
			case 6:
				d.fault(d.s.id.Job, "test", errors.New("test"), d.now)
			case 7:
				for i, f := range flushing {
					reported += d.land(t, i, f)
				}
				flushing = nil
			case 8:
				d.finishAll(d.now, d.now)
			}
			d.checkBacklog(t, flushing)
			if got := d.accounted(flushing) + reported; got != ended {
				t.Fatalf("%s of CPU time are accounted for, units took %s", got, ended)
			}
		}
		if rapid.Bool().Draw(t, "ends") {
			d.end(d.s)
		}
		for i, f := range flushing {
			d.land(t, i, f)
		}
		d.end(d.s)
		d.loads(d.now)
		if d.backlog != 0 || d.bytes != 0 || len(d.s.bundles) != 0 || len(d.finished) != 0 || len(d.reports) != 0 {
			t.Fatalf("left behind: backlog %d, bytes %d, %d bundles, %d finished, %d reports",
				d.backlog, d.bytes, len(d.s.bundles), len(d.finished), len(d.reports))
		}
	})
}

// land ends a flush in one of the ways it can, and returns how much CPU time it reported.
func (d *desk) land(t *rapid.T, i int, f draft) (reported time.Duration) {
	switch rapid.IntRange(0, 2).Draw(t, "flush") {
	case 0:
		d.unflushed(f, errors.New("test"), d.now)
	case 1:
		d.unflushed(f, errUnfit, d.now)
		return f.spend.lost // it is said to nobody
	default:
		envelope := record.Envelope{Payload: fmt.Appendf(nil, "%d %p", i, f.parts[0])}
		d.journalled(&pending{
			offer: records.Offer{Record: records.Record{Envelope: envelope}},
			shard: f.shard.id, parts: f.parts, answers: map[jobs.AgentID]bool{},
		})
		return f.cpu()
	}
	return 0
}

// cpu returns what a report of the draft says.
func (f draft) cpu() time.Duration {
	sum := f.spend.lost
	for _, p := range f.parts {
		sum += cpuOf(p.units)
	}
	return sum
}

func cpuOf(units []record.UnitReport) (sum time.Duration) {
	for _, u := range units {
		sum += u.Times.CPU
	}
	return sum
}

// accounted returns the CPU time that is not reported yet, and will be.
func (d *desk) accounted(flushing []draft) time.Duration {
	sum := draft{parts: d.finished, spend: d.s.spend}.cpu()
	for _, f := range flushing {
		sum += f.cpu()
	}
	for _, b := range d.s.bundles {
		sum += cpuOf(b.ended.units)
	}
	return sum
}

// TestBacklogIsFreed holds that outcomes of unfinished bundles are reported before they fill the backlog for
// good, in packs of modest size, and that such a bundle is held until all its units are kept.
func TestBacklogIsFreed(t *testing.T) {
	for name, test := range map[string]struct {
		units, size int // ended of each of the bundles
		bundles     uint32
	}{
		"large outcomes":         {61, 5 << 20, 1},
		"many unfinished":        {6, 1 << 20, 43},
		"outcomes as large as 5": {7, 64 << 20, 1},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(62*100, 62)
			d.lend(0, test.bundles)
			outcome := outcomeInMemory(make([]byte, test.size))
			for _, task := range d.s.queue {
				if b := task.bundle; 62-b.open < test.units {
					d.ended(b, record.UnitReport{Unit: task.unit}, outcome, d.now)
				}
			}
			if d.backlog < maxBacklog {
				t.Fatalf("backlog is %d", d.backlog)
			}
			d.refreshAt, d.flushRest = d.now.Add(time.Hour), d.now.Add(time.Hour) // the test itself flushes
			d.step(t.Context(), d.now)
			for len(d.finished) > 0 {
				p := &pending{shard: d.s.id, parts: d.take()}
				packed := 0
				for _, part := range p.parts {
					packed += part.bytes
				}
				if packed >= flushBytes+test.size {
					t.Errorf("a pack of %d bytes", packed)
				}
				d.journalled(p)
				d.release(p)
			}
			if d.backlog != 0 || len(d.s.bundles) != int(test.bundles) {
				t.Errorf("backlog %d, %d bundles are held", d.backlog, len(d.s.bundles))
			}
		})
	}
}

// TestReportIsBounded holds that a report takes no more units than every peer takes.
func TestReportIsBounded(t *testing.T) {
	d := newDesk(30_000, 1000)
	d.lend(0, 30)
	d.finishUnits(30_000, 0)
	units := 0
	for _, p := range d.take() {
		units += len(p.units)
	}
	if units != 16_000 {
		t.Errorf("%d units in a report", units)
	}
}

func (d *desk) checkBacklog(t *rapid.T, flushing []draft) {
	sum := 0
	for _, b := range d.s.bundles {
		sum += b.ended.bytes
		if b.open == 0 && b.parts == 0 {
			t.Fatalf("bundle %d is held and all of it is kept", b.number)
		}
	}
	parts := d.finished
	for _, f := range flushing {
		parts = slices.Concat(parts, f.parts)
	}
	for _, p := range d.reports {
		parts = slices.Concat(parts, p.parts)
	}
	for _, p := range parts {
		sum += p.bytes
		if b := p.bundle; !b.dropped && d.s.bundles[b.number] != b {
			t.Fatalf("bundle %d is not held and not all of it is kept", b.number)
		}
	}
	if sum != d.backlog {
		t.Fatalf("backlog %d, what is held has %d bytes", d.backlog, sum)
	}
	for _, task := range d.s.queue {
		if task.bundle.dropped {
			t.Fatal("a unit of a dropped bundle is queued")
		}
	}
}

// TestPackThatNobodyTakes holds that an agent that cannot store what it did lets others do it.
func TestPackThatNobodyTakes(t *testing.T) {
	d := newDesk(8, 4)
	d.lend(0, 2)
	d.finishUnits(6, 10)
	full := errors.New("disk full")
	fail := func(after time.Duration) { d.unflushed(draft{shard: d.s, parts: d.take()}, full, d.now.Add(after)) }
	for after := time.Duration(0); after < flushPatience; after += flushRetry {
		fail(after)
		if len(d.finished) != 1 || len(d.s.bundles) != 2 {
			t.Fatalf("after %s: %d finished, %d held", after, len(d.finished), len(d.s.bundles))
		}
	}
	d.stopping = true
	if fail(time.Hour); len(d.finished) != 1 {
		t.Fatal("at a stop it is not tried once more")
	}
	d.stopping = false
	fail(flushPatience)
	if len(d.finished) != 0 || len(d.s.bundles) != 0 || d.backlog != 0 || d.bytes != 0 || !d.s.changed {
		t.Errorf("%d finished, %d held, backlog %d, bytes %d, told: %t",
			len(d.finished), len(d.s.bundles), d.backlog, d.bytes, d.s.changed)
	}
	if !d.s.restUntil.After(d.now.Add(flushPatience)) {
		t.Error("the job does not rest")
	}
}

// TestNoRoomForAPack: units whose outcomes did not fit here are not run again before there is room for them.
func TestNoRoomForAPack(t *testing.T) {
	d := newDesk(8, 4)
	room := int64(flushBytes)
	d.o.Room = func() int64 { return room }
	d.lend(0, 1)
	d.finishUnits(1, 4*flushBytes)
	full := jobs.Errorf(jobs.Exhausted, "the store is full")
	d.unflushed(draft{shard: d.s, parts: d.take()}, full, d.now)
	d.unflushed(draft{shard: d.s, parts: d.take()}, full, d.now.Add(flushPatience))
	rested := d.now.Add(time.Hour)
	if due := d.workDue(d.s, rested); due != never(rested) {
		t.Errorf("without room it asks for more after %s", due.Sub(d.now))
	}
	room = 1 << 40
	if due := d.workDue(d.s, rested); due.After(rested) {
		t.Errorf("with room it asks for more after %s only", due.Sub(d.now))
	}
}

// TestWhyManyUnitsFailed: the first failures of a shard are told in full, and then the beginning of each, so that a job of
// which everything fails at length leaves room for what else this agent has to say. A restart changes nothing.
func TestWhyManyUnitsFailed(t *testing.T) {
	const units = 4000
	d := newDesk(units+1, 1)
	long := strings.Repeat("é", jobs.MaxFailureText/2)
	next, all, whole := uint64(0), 0, 0
	fail := func() string {
		d.lend(next, 1)
		next++
		b := d.s.queue[0].bundle
		d.s.queue = d.s.queue[1:]
		d.ended(b, record.UnitReport{Unit: b.number, Failure: jobs.Failure{Kind: jobs.FailureTrap, Text: long}}, outcomeInMemory(nil), d.now)
		text := d.finished[len(d.finished)-1].units[0].Failure.Text
		all += len(text)
		return text
	}
	for range units {
		if text := fail(); text == long {
			whole++
		} else if !utf8.ValidString(text) || !strings.HasPrefix(text, long[:100]) {
			t.Fatalf("told %q", text)
		}
	}
	if whole != fullTexts/len(long) || all > fullTexts+units*(shortText+len("…")) {
		t.Errorf("%d of %d were told in full, %d bytes in all", whole, units, all)
	}
	l := ledger.New(ledger.TermsOf(d.s.id.Job, d.s.job.Manifest, 0))
	report := &record.Report{Job: d.s.id.Job, Author: d.o.Self}
	for u := range uint64(whole) {
		report.Bundles = append(report.Bundles, record.BundleReport{
			Bundle: u, Units: []record.UnitReport{{Unit: u, Failure: jobs.Failure{Kind: jobs.FailureTrap, Text: long}}},
		})
	}
	if _, err := l.AddReport(jobs.Digest{1}, report, ""); err != nil {
		t.Fatal(err)
	}
	d.o.Ledger = func(_ jobs.ShardID, f func(*ledger.Ledger)) error {
		f(l)
		return nil
	}
	if _, d.s.texts = d.said(d.s.id); fail() == long {
		t.Error("after a restart texts are told in full again")
	}
}

func TestFlushDelay(t *testing.T) {
	for name, test := range map[string]struct {
		age    time.Duration
		leased uint32
		failed uint64
		want   time.Duration
	}{
		"new job":         {0, 2, 0, flushAfter},
		"young job":       {6 * time.Second, 2, 0, 3 * time.Second},
		"old job":         {time.Hour, 2, 0, maxFlushAfter},
		"last unit":       {time.Hour, 1, 0, flushAfter},
		"failure counted": {time.Hour, 2, 1, flushAfter},
	} {
		d := newDesk(2, 1)
		d.programs[d.s.id.Job].since = d.now.Add(-test.age)
		d.s.job.Manifest.MaxFailures, d.s.failed = 3, test.failed
		d.lend(0, test.leased)
		d.finishUnits(1, 1)
		if got := d.flushDelay(); got != test.want {
			t.Errorf("%s: results wait for %s, expected %s", name, got, test.want)
		}
	}
}
