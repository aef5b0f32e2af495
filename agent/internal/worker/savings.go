package worker

import (
	"time"

	"idlegrid/jobs/when"
)

// keptWork is the running time that a unit would have repeated if it had been restarted whenever it was parked. A restart loses
// the work since the last checkpoint. Work that several restarts would have lost counts once.
type keptWork struct {
	since        time.Time     // the last checkpoint, or the start
	frozenBefore time.Duration // the length of the freezes that had ended by then
	earlier      time.Duration // kept before then
	latest       time.Duration // kept since then
}

func (k *keptWork) total() time.Duration { return k.earlier + k.latest }

// noteRestartPoint takes the time of the last checkpoint or the start, and the length of all freezes that have ended.
func (k *keptWork) noteRestartPoint(at time.Time, frozenFor time.Duration) {
	if at.After(k.since) {
		*k = keptWork{since: at, frozenBefore: frozenFor, earlier: k.total()}
	}
}

// noteParked takes the start of the current freeze, and the length of all earlier ones.
func (k *keptWork) noteParked(frozenAt time.Time, frozenFor time.Duration) {
	k.latest = max(k.latest, frozenAt.Sub(k.since)-(frozenFor-k.frozenBefore))
}

// noteKeptWork updates each slot's keptWork. A freeze causes a step, so a checkpoint is noted before the next freeze ends.
func (w *Worker) noteKeptWork() {
	for _, sl := range w.slots {
		sl.keptWork.noteRestartPoint(when.Later(sl.Started, sl.saver.Status().StoredAt), sl.FrozenFor())
		if frozenAt := sl.FrozenAt(); sl.parked() && !frozenAt.IsZero() && !sl.batched {
			sl.keptWork.noteParked(frozenAt, sl.FrozenFor())
		}
	}
}

// reportKeptAndCopied calls the hooks Kept and Copied for a run that has ended. It assumes that a unit uses the CPU evenly.
func (w *Worker) reportKeptAndCopied(sl *slot, r *result) {
	if r.unit.Bundle.IsCopy() {
		w.o.Hooks.Copied(r.Times.CPU)
	}
	if kept := sl.keptWork.total(); kept > 0 && r.err == nil && !r.Failure.Failed() {
		share := float64(kept) / float64(max(kept, r.Times.Wall))
		w.o.Hooks.Kept(time.Duration(share * float64(r.Times.CPU)))
	}
}
