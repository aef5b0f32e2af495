package progress

import (
	"context"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// WindowUnits is how many units of a job are examined at a time. Each takes about 250 bytes.
const WindowUnits = 16384

// EachOwnUnit pulls the reports of one manifest, and visits its units in order. It fails if finished units would appear open
// because their reports are on absent PCs.
func (t *Tracker) EachOwnUnit(ctx context.Context, job records.Job, visit func(number uint64, u ledger.Unit)) error {
	if err := t.RequireRecords(ctx, job); err != nil {
		return err
	}
	all := job.Manifest.Units
	if err := t.PullUnits(ctx, job, 0, all); err != nil {
		return err
	}
	for first := uint64(0); first < all; first += WindowUnits {
		units, err := t.KnownUnits(job, first, min(first+WindowUnits, all))
		if err != nil {
			return err
		}
		for i, u := range units {
			visit(first+uint64(i), u)
		}
	}
	return nil
}

// shardsOf returns the shards that contain the units in [first, end).
func shardsOf(job records.Job, first, end uint64) (shards []jobs.ShardID) {
	if first >= end {
		return nil
	}
	for shard, last := ShardOf(job, first), ShardOf(job, end-1); shard.Shard <= last.Shard; shard.Shard++ {
		shards = append(shards, shard)
	}
	return shards
}

// PullUnits fetches the reports that cover the units in [first, end).
func (t *Tracker) PullUnits(ctx context.Context, job records.Job, first, end uint64) error {
	for _, shard := range shardsOf(job, first, end) {
		if err := t.PullShard(ctx, shard); err != nil {
			return err
		}
	}
	return nil
}

// KnownUnits returns the units in [first, end) according to the reports that were already pulled.
func (t *Tracker) KnownUnits(job records.Job, first, end uint64) ([]ledger.Unit, error) {
	now := time.Now()
	units := make([]ledger.Unit, 0, end-first)
	for _, shard := range shardsOf(job, first, end) {
		err := t.jobs.Store.WithLedger(shard, func(l *ledger.Ledger) {
			start, n := l.Units()
			for u := max(first, start); u < min(end, start+n); u++ {
				units = append(units, beforeEnd(l.Unit(u, now)))
			}
		})
		if err != nil {
			return nil, err
		}
	}
	var why []records.Why
	for i := range units {
		if u := &units[i]; u.Failure.Failed() {
			why = append(why, records.Why{Unit: first + uint64(i), From: u.From, Failure: &u.Failure})
		}
	}
	return units, t.explain(job, why)
}

// beforeEnd returns a unit as it was before its job ended as a whole, as far as there is more to say than that it
// is dead.
func beforeEnd(u ledger.Unit) ledger.Unit {
	got := !u.From.Pack.IsZero() && !u.Failure.Failed()
	switch {
	case u.Status != ledger.Sealed && u.Status != ledger.Dead:
	case got:
		u.Status = ledger.Accepted
	case u.Status == ledger.Sealed && u.Failure.Failed():
		u.Status = ledger.Failed
	case u.Status == ledger.Sealed:
		u.Status = ledger.Open
	}
	return u
}

// Tries returns what counts of a unit, or all that was reported of it.
func (t *Tracker) Tries(ctx context.Context, job records.Job, unit uint64, all bool) (tries []ledger.Try, err error) {
	shard := ShardOf(job, unit)
	if err := t.PullShard(ctx, shard); err != nil {
		return nil, err
	}
	err = t.jobs.Store.WithLedger(shard, func(l *ledger.Ledger) {
		if all {
			tries = l.Tries(unit)
			return
		}
		if u := l.Unit(unit, time.Now()); !u.From.ID.IsZero() {
			tries = []ledger.Try{{Outcome: u.Outcome, Failure: u.Failure, From: u.From}}
		}
	})
	if err != nil {
		return nil, err
	}
	var why []records.Why
	for i := range tries {
		why = append(why, records.Why{Unit: unit, From: tries[i].From, Failure: &tries[i].Failure})
	}
	return tries, t.explain(job, why)
}

// ShardOf returns the shard that a unit belongs to.
func ShardOf(job records.Job, unit uint64) jobs.ShardID {
	m := job.Manifest
	return jobs.ShardID{Job: job.ID, Shard: m.ShardOf(m.BundleOf(unit))}
}

// explain fills in the messages of failures. Those of a confidential job are decrypted, or replaced if this login has no key.
func (t *Tracker) explain(job records.Job, failures []records.Why) error {
	if err := t.jobs.Store.Explain(failures); err != nil || len(failures) == 0 || !job.Manifest.IsEncrypted() {
		return err
	}
	key, _ := t.jobs.KeyOf(job) // An operator still sees which units failed, and how.
	for _, f := range failures {
		f.Failure.Text = key.DecryptText(f.Failure.Text)
	}
	return nil
}
