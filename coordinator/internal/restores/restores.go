// Package restores detects that the coordinator was restored from a snapshot, and has so forgotten decisions that it made.
//
// After each such decision the coordinator signs a stamp, remembers its serial number, and gives it to a few agents at once and
// to the others when they check in. Agents return their latest stamp. One that the coordinator does not remember proves a
// restore. This works whether or not the process was restarted, so it also covers snapshots that include memory.
//
// A package whose state must survive a restore calls Check before it grants anything and Record after each change. It
// distrusts what it stored before RestoredAt, or adds a Part to have the agents carry a small note.
package restores

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
)

const (
	// maxSerials bounds the serial numbers that are remembered. Older stamps count as known.
	maxSerials = 1024
	// maxClockLag bounds how far RestoredAt may be ahead of a clock that was restored with the snapshot.
	maxClockLag = 24 * time.Hour
)

var bucketStamps, keyHistory = []byte("stamps"), []byte("history")

// Options configure a Detector.
type Options struct {
	Store *records.Store
	Key   ed25519.PrivateKey // the coordinator's own
	// LostAt is when the coordinator last lost all its records, or zero. That loss is known, so earlier stamps are ignored.
	LostAt  time.Time
	Members func() []peer.Member
	// Exchange gives an agent a stamp and returns the one that it had.
	Exchange func(ctx context.Context, with peer.Member, stamp []byte) ([]byte, error)
	Log      *slog.Logger
}

// Part is a package's share in the recovery from a restore. Each function is optional. They are called one at a time, and may
// call no method of the Detector except RestoredAt.
type Part struct {
	// Note returns data for the next stamp. Every agent can read it, and all notes together must stay below 180 KiB.
	Note func() []byte
	// Recover gets the note of a forgotten stamp, and when that was signed. Forgotten stamps can turn up in any order, and long
	// after the restore.
	Recover func(note []byte, signed time.Time) error
	// Restored is called when a restore is detected.
	Restored func() error
}

// history is the stored state of a Detector.
type history struct {
	Serials    []int64 // of the known stamps, ascending
	Pruned     int64   // the greatest serial number that was dropped from Serials
	Latest     []byte
	RestoredAt time.Time
	Explained  int64     // forgotten stamps up to this serial number belong to a restore that was already detected
	MarkedAt   time.Time `json:",omitzero"` // of the last restore from a backup
}

// Detector signs stamps and checks those that agents return. It is safe for concurrent use.
type Detector struct {
	o          Options
	started    time.Time
	restoredAt atomic.Pointer[time.Time] // a copy of history.RestoredAt

	mu       sync.Mutex // guards everything below
	history  history
	stampDue bool // the last attempt to store a stamp failed
	parts    map[string]Part
	awaited  map[jobs.AgentID]bool // see Await; empty once one of them has answered
}

// New loads a coordinator's detector.
func New(o Options) (*Detector, error) {
	d := &Detector{o: o, started: time.Now().Truncate(time.Second), parts: map[string]Part{}}
	err := o.Store.ViewBucket(bucketStamps, func(b *bbolt.Bucket) error {
		if err := json.Unmarshal(b.Get(keyHistory), &d.history); err != nil {
			o.Log.Warn("the history of stamps is damaged; this will be reported as a restored snapshot", "err", err)
			d.history = history{}
		}
		return nil
	})
	d.restoredAt.Store(new(d.history.RestoredAt))
	return d, err
}

// AddPart adds a part before the coordinator serves. The name identifies its notes, so it must not change between releases.
func (d *Detector) AddPart(name string, p Part) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.parts[name] = p
}

// RestoredAt returns when the last restore was detected, or zero. Anything stored before then may have been changed by a
// decision that was forgotten.
func (d *Detector) RestoredAt() time.Time { return *d.restoredAt.Load() }

// Record signs a stamp after the caller has stored a change, and gives it to some agents. If the stamp cannot be stored, it
// follows at a later check-in.
func (d *Detector) Record(ctx context.Context) {
	d.mu.Lock()
	err := d.sign()
	d.mu.Unlock()
	if err != nil {
		d.o.Log.Warn("cannot store a stamp", "err", err)
	}
	d.exchange(context.WithoutCancel(ctx))
}

// sign makes and stores the next stamp. One that cannot be stored is discarded, because it would look like a restore after a
// restart. The caller holds mu.
func (d *Detector) sign() error {
	d.stampDue = true
	h, notes := d.history, map[string][]byte{}
	for name, p := range d.parts {
		if p.Note != nil {
			notes[name] = p.Note()
		}
	}
	serial := max(time.Now().UnixNano(), d.lostUntil()+1)
	if len(h.Serials) > 0 {
		serial = max(serial, h.Serials[len(h.Serials)-1]+1)
	}
	stamp, err := signStamp(d.o.Key, serial, notes)
	if err != nil {
		return err
	}
	h.Latest, h.Serials = stamp, append(h.Serials, serial)
	if extra := len(h.Serials) - maxSerials; extra > 0 {
		h.Pruned, h.Serials = h.Serials[extra-1], h.Serials[extra:]
	}
	value, err := json.Marshal(h)
	if err != nil {
		return err
	}
	if err := d.o.Store.UpdateBucket(bucketStamps, func(b *bbolt.Bucket) error { return b.Put(keyHistory, value) }); err != nil {
		return err
	}
	d.history, d.stampDue = h, false
	return nil
}

// lostUntil returns the greatest serial number from before the records were lost. LostAt is rounded to seconds. A restore from
// a backup sets LostAt too, but the notes of the stamps before it are still wanted.
func (d *Detector) lostUntil() int64 {
	if d.o.LostAt.IsZero() || d.o.LostAt.Equal(d.history.MarkedAt) {
		return 0
	}
	return d.o.LostAt.Add(time.Second).UnixNano()
}

// Observe checks the stamp that an agent returned, which may be empty. It returns the latest stamp, or nil if that is the same.
func (d *Detector) Observe(from jobs.AgentID, stamp []byte) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	serial := serialOf(stamp)
	if _, known := slices.BinarySearch(d.history.Serials, serial); !known && serial > max(d.history.Pruned, d.lostUntil()) {
		if err := d.recover(stamp); err != nil {
			d.o.Log.Warn("cannot process an unknown stamp", "agent", from, "err", err)
		}
	}
	if d.stampDue {
		if err := d.sign(); err != nil {
			d.o.Log.Debug("still cannot store a stamp", "err", err)
		}
	}
	if d.awaited[from] {
		d.awaited = nil
	}
	if bytes.Equal(stamp, d.history.Latest) {
		return nil
	}
	return d.history.Latest
}

// recover handles a stamp that is not in the history. The caller holds mu.
func (d *Detector) recover(stamp []byte) error {
	notes, err := notesOf(d.o.Key, stamp)
	if err != nil {
		return err
	}
	h, serial, now := &d.history, serialOf(stamp), time.Now()
	signed := time.Unix(0, serial)
	if serial > h.Explained {
		d.o.Log.Error("this coordinator was restored from a snapshot and has forgotten later changes; all earlier tokens are void",
			"forgotten_change", signed, "hint", "check `gridcoordinator keys` and `gridctl nodes --all`")
		err = d.restored(now.Add(min(max(signed.Sub(now), 0), maxClockLag)), max(serial, now.UnixNano()))
	}
	for name, p := range d.parts {
		if note, ok := notes[name]; ok && p.Recover != nil {
			err = errors.Join(err, p.Recover(note, signed))
		}
	}
	i, _ := slices.BinarySearch(h.Serials, serial)
	h.Serials = slices.Insert(h.Serials, i, serial)
	return errors.Join(err, d.sign())
}

// restored notes a restore that explains the forgotten stamps up to a serial number, and notifies the parts. The caller holds mu,
// and signs a stamp afterwards.
func (d *Detector) restored(at time.Time, explained int64) (err error) {
	d.history.RestoredAt, d.history.Explained = at, explained
	d.restoredAt.Store(&at)
	for _, p := range d.parts {
		if p.Restored != nil {
			err = errors.Join(err, p.Restored())
		}
	}
	return err
}
