package worker

import (
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs/when"
)

// evicter is a Runner that weighs the units' progress when it ends frozen ones.
type evicter interface {
	EvictFrozen(maxBytes uint64, unsaved map[*executor.Unit]time.Duration)
}

var _ evicter = (*executor.Pool)(nil)

// evictFrozen makes the Runner end frozen processes until the others fit into maxBytes.
func (w *Worker) evictFrozen(maxBytes uint64, now time.Time) {
	runner, ok := w.o.Runner.(evicter)
	if !ok {
		return
	}
	unsaved := map[*executor.Unit]time.Duration{}
	for _, sl := range w.slots {
		if u := sl.unit.Load(); u != nil {
			unsaved[u] = sl.unsavedWork(now)
		}
	}
	runner.EvictFrozen(maxBytes, unsaved)
}

// unsavedWork returns the work that ending a run would lose: its running time since its start or its last stored checkpoint, times
// its cores. A run that is being stopped has nothing to lose.
func (sl *slot) unsavedWork(now time.Time) time.Duration {
	if sl.Current().Bundle.Ended() {
		return 0
	}
	until := sl.FrozenAt()
	if until.IsZero() {
		until = now
	}
	restart := sl.keptWork // It lacks a checkpoint that was stored since the last step.
	restart.noteRestartPoint(when.Later(sl.Started, sl.saver.Status().StoredAt), sl.FrozenFor())
	running := until.Sub(restart.since) - (sl.FrozenFor() - restart.frozenBefore)
	return max(0, running) * time.Duration(sl.job.Manifest.UnitCores())
}
