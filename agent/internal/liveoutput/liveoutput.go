// Package liveoutput keeps the latest output of running units in memory, for gridctl logs.
package liveoutput

import (
	"math/rand/v2"
	"sync"
	"time"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// keptBytes is how much of the end of each stream can be read.
	keptBytes = 256 << 10
	// Output stops when a unit is frozen, which would show the moment at which an owner returns. A delayed Board therefore
	// publishes once every delayStep, and only what is at least that old. Output of the first startupTime is published at once.
	delayStep   = time.Minute
	startupTime = 10 * time.Second
)

// Board holds the output of an agent's running units. It is safe for concurrent use.
type Board struct {
	delayed bool

	mu   sync.Mutex
	runs map[jobs.UnitID]*run
}

// NewBoard returns an empty Board. On a machine with an owner it must be delayed.
func NewBoard(delayed bool) *Board { return &Board{delayed: delayed, runs: map[jobs.UnitID]*run{}} }

type run struct {
	id                       uint64
	started, nextStep        time.Time
	latest, waiting, visible streams
	hidden                   bool
}

type streams struct{ stdout, stderr tail }

// tail is the end of a stream. Appending never overwrites bytes, so a copy of a tail is a snapshot.
type tail struct {
	offset uint64
	data   []byte
}

func (t *tail) append(b []byte) {
	t.data = append(t.data, b...)
	dropped := max(0, len(t.data)-keptBytes)
	t.offset, t.data = t.offset+uint64(dropped), t.data[dropped:]
}

func (t *tail) from(offset uint64) *gridv1.OutputPiece {
	offset = min(max(offset, t.offset), t.offset+uint64(len(t.data)))
	return &gridv1.OutputPiece{Offset: offset, Data: t.data[offset-t.offset:]}
}

// publishDue performs the steps that have become due.
func (r *run) publishDue(now time.Time) {
	for ; !now.Before(r.nextStep); r.nextStep = r.nextStep.Add(delayStep) {
		r.visible, r.waiting = r.waiting, r.latest
	}
}

// Start registers a run of a unit. write is for executor.Unit.Output, and end forgets the run.
func (b *Board) Start(unit jobs.UnitID) (write func(data []byte, stderr bool), end func()) {
	r := &run{id: rand.Uint64() | 1, started: time.Now(), nextStep: time.Now().Add(delayStep)}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.runs[unit] = r
	return func(data []byte, stderr bool) { b.write(r, data, stderr) }, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.runs[unit] == r {
			delete(b.runs, unit)
		}
	}
}

// SetHidden makes a run look as if it had ended, or shows it again.
func (b *Board) SetHidden(unit jobs.UnitID, hidden bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r := b.runs[unit]; r != nil {
		r.hidden = hidden
	}
}

func (b *Board) write(r *run, data []byte, stderr bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	r.publishDue(now)
	if stderr {
		r.latest.stderr.append(data)
	} else {
		r.latest.stdout.append(data)
	}
	if !b.delayed || now.Sub(r.started) < startupTime {
		r.visible, r.waiting = r.latest, r.latest
	}
}

// Read returns the published output that the caller has not seen. It does not check who asks.
func (b *Board) Read(unit jobs.UnitID, seen *gridv1.OutputRequest) (*gridv1.OutputReply, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.runs[unit]
	if r == nil || r.hidden {
		return nil, jobs.Errorf(jobs.NotFound, "unit %d does not run on this agent", unit.Unit)
	}
	if seen.GetRun() != r.id {
		seen = nil
	}
	r.publishDue(time.Now())
	return &gridv1.OutputReply{
		Run: r.id, Delayed: b.delayed,
		Stdout: r.visible.stdout.from(seen.GetStdoutOffset()), Stderr: r.visible.stderr.from(seen.GetStderrOffset()),
	}, nil
}
