package gridtest_test

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

const (
	// maxWaitBesideFreeSlot includes the ten minutes for which a frozen unit keeps its lease.
	maxWaitBesideFreeSlot = 15 * time.Minute
	// bookingTime is how soon the accounts must be exact once all PCs are on.
	bookingTime = time.Hour
)

// waitWatch finds the longest time for which a unit made no progress while one machine had a slot for it. The PCs of a workplace
// have enough memory for a unit in each slot.
type waitWatch struct {
	*workplace
	since       map[missedSlot]time.Time
	longest     time.Duration
	description string // of the longest wait
}

type missedSlot struct {
	job  int
	unit uint64
	runs int // A new run ends the wait, even if its owner freezes it before the next sample.
	on   *gridtest.Machine
}

func (w *waitWatch) sample() {
	earlier := w.since
	w.since = map[missedSlot]time.Time{}
	for _, missed := range w.missedSlots() {
		since, ok := earlier[missed]
		if !ok {
			since = time.Now()
		}
		if w.since[missed] = since; time.Since(since) > w.longest {
			w.longest = time.Since(since)
			w.description = fmt.Sprintf("unit %d of job %d waited beside a free slot of %s, from %s",
				missed.unit, missed.job, missed.on.IP, since.Format(time.DateTime))
		}
	}
}

func (w *workplace) missedSlots() (missed []missedSlot) {
	free := slices.DeleteFunc(w.On(), func(m *gridtest.Machine) bool { return !m.HasFreeSlot() })
	for i, j := range w.jobs {
		if j.Job == nil {
			continue
		}
		for unit := range j.Manifest.Units {
			served := slices.ContainsFunc(j.Runs(unit), func(r gridtest.UnitRun) bool { return r.Computing() || !r.Ended.IsZero() })
			if served || len(free) == 0 || slices.ContainsFunc(j.inputsOf(unit), w.isOffline) {
				continue
			}
			for _, m := range free {
				missed = append(missed, missedSlot{i, unit, len(j.Runs(unit)), m})
			}
		}
	}
	return missed
}

func (w *workplace) isOffline(blob jobs.Digest) bool {
	return !slices.ContainsFunc(w.On(), func(m *gridtest.Machine) bool { return m.Node().Blobs.Has(blob) })
}

// checkAccounts brings all owners back after the jobs are sealed, and waits until the coordinator has booked the CPU time of every run.
func (w *workplace) checkAccounts() {
	w.Heal()
	for _, pc := range w.pcs {
		pc.ownerArrives()
	}
	for began := time.Now(); ; time.Sleep(time.Minute) {
		err := w.compareAccounts()
		if err == nil {
			return
		}
		if time.Since(began) > bookingTime {
			w.T.Errorf("%s after all PCs came back: %v", bookingTime, err)
			return
		}
	}
}

func (w *workplace) compareAccounts() (err error) {
	if n := w.Running(); n > 0 {
		return fmt.Errorf("%d runs of sealed jobs are left", n)
	}
	var all []*gridtest.Job
	for i, j := range w.jobs {
		if all = append(all, j.Job); testenv.Must(w.Coordinator.Node().Store.Query().Tally(j.ID)) == nil {
			return fmt.Errorf("job %d is not archived", i)
		}
	}
	for _, user := range w.users {
		_, mismatch := compareSpend(w.Grid, user, all)
		err = errors.Join(err, mismatch)
	}
	return err
}
