package audit

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
)

const testSize = 1 << 20

type fixture struct {
	*Log
	t      *testing.T
	state  *os.Root
	normal bytes.Buffer // the coordinator's own log
}

func newFixture(t *testing.T) *fixture {
	state, err := os.OpenRoot(t.TempDir())
	f := &fixture{t: t, state: state}
	f.must(err)
	t.Cleanup(func() { f.must(state.Close()) })
	f.restart()
	return f
}

// withLog runs a test in virtual time.
func withLog(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) { test(newFixture(t)) })
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) restart() {
	f.Log = Open(f.state, testSize, slog.New(slog.NewJSONHandler(&f.normal, nil)))
}

// read returns the events that pass, and the number of damaged lines.
func (f *fixture) read(filter Filter) (events []Event, damaged int) {
	f.t.Helper()
	for entry, err := range Read(f.state.FS(), filter) {
		if errors.Is(err, ErrDamaged) {
			damaged++
			continue
		}
		f.must(err)
		events = append(events, entry.Event)
	}
	return events, damaged
}

func (f *fixture) expect(want ...Kind) {
	f.t.Helper()
	events, _ := f.read(Filter{})
	var got []Kind
	for _, e := range events {
		got = append(got, e.Kind)
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("the log has %v, want %v", got, want)
	}
}

func (f *fixture) size() (sum int64) {
	for _, name := range streamNames {
		segments, err := listSegments(f.state.FS(), name)
		f.must(err)
		for _, s := range segments {
			sum += s.size
		}
	}
	return sum
}

func person(name string) Party {
	return Party{Key: fmt.Sprintf("%064x", name), Role: "submitter", Owner: name}
}

func jobNamed(name string) Job {
	return Job{ID: fmt.Sprintf("%x000000", name), Name: name, Expires: time.Now().Add(day).UTC()}
}

func TestStreamsAreMergedByTimeAndCopiedToTheNormalLog(t *testing.T) {
	withLog(t, func(f *fixture) {
		kinds := []Kind{Login, Enrol, Refused, Submit, Drain, Login}
		for _, kind := range kinds {
			f.Record(Event{Kind: kind, By: person("alice")})
			time.Sleep(time.Second)
		}
		f.expect(kinds...)
		for entry := range Read(f.state.FS(), Filter{}) {
			if !strings.Contains(f.normal.String(), `"entry":`+string(entry.Line)) {
				t.Errorf("the normal log lacks %s", entry.Line)
			}
		}
	})
}

func TestAFactIsLoggedOnceEvenAfterARestart(t *testing.T) {
	withLog(t, func(f *fixture) {
		job := jobNamed("a")
		ran := func(units uint64) Event {
			return Event{Kind: Ran, Job: job, Machines: []Machine{{Key: "pc", Units: units}}}
		}
		for range 3 {
			f.Record(Event{Kind: Enrol, By: person("alice"), Token: "T"}, Event{Kind: Revoke, Target: person("alice")},
				Event{Kind: Submit, Job: job}, Event{Kind: Cancel, Job: job, Record: "r"}, ran(5), ran(4))
			time.Sleep(time.Hour)
			f.restart()
		}
		f.Record(ran(6))
		f.expect(Enrol, Revoke, Submit, Cancel, Ran, Ran)

		time.Sleep(2 * day)
		if f.Maintain(); len(f.facts) != 2 || len(f.used) != 0 {
			t.Errorf("after the job's expiry the log remembers %v and %v", f.facts, f.used)
		}
	})
}

func TestFloodsDeleteNoOtherHistory(t *testing.T) {
	withLog(t, func(f *fixture) {
		f.Record(Event{Kind: Enrol, By: person("alice")}, Event{Kind: Submit, By: person("alice"), Job: jobNamed("real")})
		for hour := range 48 {
			var flood []Event
			for i := range 150 {
				flood = append(flood,
					Event{Kind: Refused, Address: fmt.Sprint("10.0.0.", i), Reason: fmt.Sprint(hour, strings.Repeat("x", 10_000))},
					Event{Kind: Submit, By: person("mallory"), Job: jobNamed(fmt.Sprint(hour, "-", i))},
					Event{Kind: Ran, Target: person("mallory"), Job: jobNamed(fmt.Sprint(hour, "-", i))},
					Event{Kind: Drain, By: person("mallory")})
			}
			f.Record(flood...)
			f.normal.Reset()
			time.Sleep(time.Hour)
			if hour%10 == 0 {
				f.restart()
			}
		}
		if events, _ := f.read(Filter{Who: "alice"}); len(events) != 2 || f.size() > testSize/3 {
			t.Errorf("%d of alice's 2 events are left, in %d bytes", len(events), f.size())
		}
		if events, _ := f.read(Filter{Job: "47-149"}); len(events) != 2 {
			t.Errorf("%d of the flood's last 2 job events are there", len(events))
		}
	})
}

func TestTheOldestEventsMakeRoom(t *testing.T) {
	withLog(t, func(f *fixture) {
		const batches, perBatch = 40, 100
		for batch := range batches {
			var events []Event
			for i := range perBatch {
				events = append(events, Event{Kind: TokenCreate, Token: fmt.Sprint(batch*perBatch + i)})
			}
			if f.Record(events...); f.size() > access.share(testSize) {
				t.Fatalf("the stream has grown to %d bytes", f.size())
			}
		}
		events, _ := f.read(Filter{})
		for i, e := range events {
			if want := fmt.Sprint(batches*perBatch - len(events) + i); e.Token != want {
				t.Fatalf("event %d is %s, want %s", i, e.Token, want)
			}
		}
		if f.size() < access.share(testSize)/10*9 {
			t.Errorf("only %d bytes are left", f.size())
		}
	})
}

func TestRefusalsAreLimited(t *testing.T) {
	withLog(t, func(f *fixture) {
		expired := Event{Kind: Refused, Address: "10.0.0.1", Reason: "the token has expired"}
		for range 3 * maxRefusalsPerCaller {
			f.Record(Event{Kind: Refused, By: person("mallory")})
		}
		for range 5 { // A PC tries at each start.
			f.Record(expired)
			time.Sleep(day)
			f.restart()
		}
		events, _ := f.read(Filter{})
		if last := events[len(events)-1]; len(events) != maxRefusalsPerCaller+1 || last.Address != expired.Address || last.Skipped != 2*maxRefusalsPerCaller {
			t.Errorf("%d refusals are logged, the last as %+v", len(events), last)
		}
		for i := range 2 * maxRefusals {
			f.Record(Event{Kind: Refused, Address: fmt.Sprint(i)})
		}
		if events, _ = f.read(Filter{Since: time.Now()}); len(events) != maxRefusals {
			t.Errorf("%d refusals of many callers are logged", len(events))
		}
	})
}

func TestATornLineLosesNothingElse(t *testing.T) {
	withLog(t, func(f *fixture) {
		f.Record(Event{Kind: Drain}, Event{Kind: Undrain})
		path := segment{stream: access, number: 1}.path()
		whole, err := f.state.ReadFile(path)
		f.must(err)
		for cut := bytes.IndexByte(whole, '\n') + 2; cut < len(whole)-1; cut++ {
			f.must(f.state.WriteFile(path, whole[:cut], 0o600))
			f.restart()
			f.Record(Event{Kind: Revoke})
			f.expect(Drain, Revoke)
			if _, damaged := f.read(Filter{}); damaged != 1 {
				t.Errorf("cut at %d: %d damaged lines", cut, damaged)
			}
		}
	})
}

func TestEventsWaitWhileTheDiskFails(t *testing.T) {
	withLog(t, func(f *fixture) {
		blocker := segment{stream: access, number: 1}.path()
		f.must(f.state.MkdirAll(blocker, 0o700))
		f.Record(Event{Kind: Revoke, Reason: "stolen"})
		f.Record(Event{Kind: Drain})
		if log := f.normal.String(); f.Err() == nil || !strings.Contains(log, "stolen") || strings.Count(log, "cannot write the audit log") != 1 {
			t.Errorf("error %v, and the normal log has %s", f.Err(), log)
		}
		f.must(f.state.Remove(blocker))
		f.Close()
		f.must(f.Err())
		f.expect(Revoke, Drain)
	})
}

func TestOnlyAFailingDiskBoundsTheQueue(t *testing.T) {
	withLog(t, func(f *fixture) {
		s, line := &stream{name: access, state: f.state, limit: 100 * maxUnwritten}, make([]byte, maxUnwritten/2)
		for i := range 5 {
			if !s.add(line) {
				t.Fatalf("line %d of a large batch was dropped", i)
			}
		}
		f.must(f.state.RemoveAll(Folder))
		f.must(f.state.WriteFile(Folder, nil, 0o600))
		if !s.add(line) || s.add(line) || s.err == nil {
			t.Errorf("%d bytes wait after the error %v", s.unwrittenBytes, s.err)
		}
	})
}

func FuzzTextStaysOnOneHarmlessLine(f *testing.F) {
	f.Add("a\n\x1b[2J\u009b\u202e\x7f\U000e0001\"é")
	f.Fuzz(func(t *testing.T, text string) {
		e := Event{Kind: Enrol, By: Party{Host: strings.ToValidUTF8(text, "?")}}
		line, err := e.encode()
		if err != nil || bytes.ContainsFunc(line, func(r rune) bool { return !unicode.IsPrint(r) }) {
			t.Fatalf("got %q, %v", line, err)
		}
		if entry, err := decodeLine(line); err != nil || !reflect.DeepEqual(entry.Event, e) {
			t.Errorf("read %+v, %v", entry.Event, err)
		}
		if entry, err := decodeLine([]byte(text)); (err == nil) == (entry.Kind == "") {
			t.Errorf("the text itself gives %+v, %v", entry.Event, err)
		}
	})
}
