package audit

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"maps"
	"os"
	"sync"
	"time"

	"idlegrid/agent/program"
)

const (
	day = 24 * time.Hour
	// allowanceDays is how long one key needs to fill a stream. What it causes beyond that rate goes to the excess stream.
	allowanceDays = 365
	// longestJobLife is how long after an event its job's records can still arrive.
	longestJobLife = 31 * day
	// factGrace is how long the facts about a job are remembered after it has expired.
	factGrace = time.Hour
	// maxReason bounds Event.Reason, in bytes.
	maxReason = 300
)

// Log writes events. It is safe for concurrent use.
type Log struct {
	log *slog.Logger

	mu       sync.Mutex // guards everything below
	streams  map[streamName]*stream
	facts    map[string]loggedFact // by Event.fact
	used     map[allowance]int64   // bytes
	refusals refusalLimiter
	failing  bool
}

type loggedFact struct {
	extent  uint64
	expires time.Time // of its job; zero: it has none
}

// allowance names what one key has added to a stream on one day.
type allowance struct {
	stream streamName
	key    string
	day    int64
}

func allowanceOf(e *Event) allowance {
	key := e.By.Key
	if e.Kind == Ran {
		key = e.Target.Key
	}
	return allowance{streamOfKind[e.Kind], key, e.Time.Truncate(day).Unix()}
}

// Open opens the log in a state folder, which must stay open. Its files take at most maxBytes. Open does not fail: if files are
// unreadable, some events may be logged twice.
func Open(state *os.Root, maxBytes int64, log *slog.Logger) *Log {
	l := &Log{log: log, streams: map[streamName]*stream{}, facts: map[string]loggedFact{}, used: map[allowance]int64{}}
	now := time.Now()
	for _, name := range streamNames {
		l.streams[name] = &stream{name: name, state: state, limit: name.share(maxBytes)}
		since := now.Add(-longestJobLife)
		if name == access {
			since = time.Time{}
		}
		for entry, err := range readStream(state.FS(), name, since) {
			if err != nil {
				log.Warn("skipping a part of the audit log", "err", err)
			} else {
				l.remember(&entry.Event, len(entry.Line), now)
			}
		}
	}
	return l
}

// remember notes an event that is in the log.
func (l *Log) remember(e *Event, size int, now time.Time) {
	if e.Kind == Refused {
		l.refusals.remember(e)
		return
	}
	if fact := (loggedFact{max(e.extent(), l.facts[e.fact()].extent), e.Job.Expires}); e.fact() != "" && !fact.isStale(now) {
		l.facts[e.fact()] = fact
	}
	if now.Sub(e.Time) < day {
		l.used[allowanceOf(e)] += int64(size)
	}
}

func (f loggedFact) isStale(now time.Time) bool {
	return !f.expires.IsZero() && now.Sub(f.expires) > factGrace
}

// has reports whether an event that states the same fact is logged.
func (l *Log) has(e Event) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, logged := l.facts[e.fact()]
	return logged
}

// Record logs events, and returns when they are on disk. It skips those that are logged already, and refusals beyond their rate
// limit. If the disk fails, the events wait in memory and Err reports it: the action that is being logged must go ahead.
func (l *Log) Record(events ...Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now().UTC().Truncate(time.Millisecond)
	for _, e := range events {
		e.Time, e.Reason = now, program.Brief(e.Reason, maxReason)
		if old, logged := l.facts[e.fact()]; logged && e.extent() <= old.extent || e.Kind == Refused && !l.refusals.admit(&e) {
			continue
		}
		line, err := e.encode()
		if err != nil {
			l.log.Error("cannot encode an audit event", "event", e.Kind, "err", err)
			continue
		}
		l.log.Info("audit", "entry", json.RawMessage(line))
		if l.streamFor(&e).add(append(line, '\n')) {
			l.remember(&e, len(line), now)
		} else {
			l.log.Error("an audit event is only in this log, because too many wait for the disk", "event", e.Kind)
		}
	}
	l.flush()
}

func (l *Log) streamFor(e *Event) *stream {
	a := allowanceOf(e)
	if s := l.streams[a.stream]; a.key == "" || l.used[a] <= s.limit/allowanceDays {
		return s
	}
	return l.streams[excess]
}

func (l *Log) flush() {
	for _, s := range l.streams {
		s.flush()
	}
	err := l.err()
	if err != nil && !l.failing {
		l.log.Error("cannot write the audit log; its events wait in memory", "err", err)
	} else if err == nil && l.failing {
		l.log.Info("the audit log is written again")
	}
	l.failing = err != nil
}

// Err returns why events are waiting to be written, or nil if none is.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err()
}

func (l *Log) err() (err error) {
	for _, name := range streamNames {
		err = cmp.Or(err, l.streams[name].err)
	}
	return err
}

// Maintain tries again to write waiting events, and frees memory. Call it regularly.
func (l *Log) Maintain() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flush()
	now := time.Now()
	maps.DeleteFunc(l.facts, func(_ string, f loggedFact) bool { return f.isStale(now) })
	maps.DeleteFunc(l.used, func(a allowance, _ int64) bool { return a.day != now.Truncate(day).Unix() })
	l.refusals.forget(now)
}

// Close makes a last attempt to write waiting events.
func (l *Log) Close() {
	l.Maintain()
	if err := l.Err(); err != nil {
		l.log.Error("some audit events are only in this log", "err", err)
	}
}
