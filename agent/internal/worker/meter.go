package worker

import (
	"time"

	"idlegrid/jobs/lists"
	"idlegrid/jobs/when"
)

// meterInterval is the shortest time between two readings of the agent's own CPU time.
const meterInterval = time.Second

// meter divides the agent's own CPU time among the shards that it works for.
type meter struct {
	readAt  time.Time // zero: the meter is off, because nothing is leased
	reading time.Duration
	payers  []*shard // one entry for each equal share of the next reading
}

// meterOverhead reads the agent's own CPU time if that is due, and returns when it must be called again.
func (w *Worker) meterOverhead(payers []*shard, now time.Time) time.Time {
	m := &w.meter
	if w.o.Overhead == nil {
		return when.Never()
	}
	switch {
	case m.readAt.IsZero() && len(payers) > 0:
		*m = meter{readAt: now, reading: w.o.Overhead(), payers: payers}
	case m.readAt.IsZero():
	case now.Sub(m.readAt) < meterInterval && len(payers) == 0:
		return m.readAt.Add(meterInterval) // The last second of work is still to be counted.
	case now.Sub(m.readAt) < meterInterval:
	case len(payers) == 0:
		w.stopMeter(now)
	default:
		m.payers = payers
		w.chargeOverhead(now)
	}
	return when.Never()
}

// payers returns the shards that share the agent's overhead and the PC's awake time: the shard of each slot or, if no unit runs,
// the shards with leases. Kept units do not count, because an agent that only keeps units must send no reports.
func (w *Worker) payers(shards []*shard) (payers []*shard) {
	for _, sl := range w.slots {
		if !sl.parked() {
			payers = append(payers, sl.shard)
		}
	}
	if len(payers) > 0 {
		return payers
	}
	return lists.Filter(shards, func(s *shard) bool { return s.leases.Held() > 0 })
}

func (w *Worker) chargeOverhead(now time.Time) {
	m := &w.meter
	reading := w.o.Overhead()
	left := max(0, reading-m.reading)
	m.readAt, m.reading = now, reading
	for i, s := range m.payers {
		share := left / time.Duration(len(m.payers)-i)
		left -= share
		w.outbox.AddOverhead(s.outbox, share, now)
	}
}

// stopMeter charges the time since the last reading, and turns the meter off.
func (w *Worker) stopMeter(now time.Time) {
	if !w.meter.readAt.IsZero() {
		w.chargeOverhead(now)
		w.meter = meter{}
	}
}
