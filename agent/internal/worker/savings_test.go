package worker

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestWorkSavedByKeeping(t *testing.T) {
	keep, work := Allotment{GiveBack: true, KeepFrozen: 12 * time.Hour}, Allotment{Slots: 1, KeepFrozen: 12 * time.Hour}
	for name, test := range map[string]struct {
		offers []Allotment // each lasts ten minutes
		saved  time.Duration
	}{
		"only frozen":         {[]Allotment{work, {}}, 0},
		"kept":                {[]Allotment{work, keep}, 10 * time.Minute},
		"frozen, then kept":   {[]Allotment{work, {}, work, keep}, 20 * time.Minute},
		"kept twice":          {[]Allotment{work, keep, work, keep}, 20 * time.Minute},
		"kept, and then lost": {[]Allotment{work, keep, {GiveBack: true}}, 0},
	} {
		withRig(t, func(r *rig) {
			r.unit = takes(time.Hour)
			job := r.submit(1)
			for _, offer := range test.offers {
				r.offer(offer)
				r.pass(10 * time.Minute)
			}
			r.offer(work)
			r.pass(2 * time.Hour)
			accepted := r.counts(job).Accepted
			r.locked(func() {
				if accepted != 1 || (r.saved-test.saved).Abs() > 5*time.Second || r.copied != 0 {
					t.Errorf("%s: %d accepted, %s saved, %s copied; want %s saved", name, accepted, r.saved, r.copied, test.saved)
				}
			})
		})
	}
}

// Each run adds 40 s to the unit's checkpoint, whose CPU time includes that of the earlier runs.
func TestCheckpointedTimeCountsOnce(t *testing.T) {
	withScratchRig(t, t.TempDir(), func(r *rig) {
		resumed := false
		r.unit = func(_ uint64, u *executor.Unit) (time.Duration, executor.Result, error) {
			c := executor.Checkpoint{Sequence: 1, CPU: 40 * time.Second}
			if u.Resume != nil {
				r.locked(func() { resumed = true })
				c.Sequence, c.CPU = u.Resume.Sequence+1, u.Resume.CPU+c.CPU
			}
			state := []byte(c.CPU.String())
			path := filepath.Join(u.Folder, c.CPU.String())
			c.Files = []executor.CheckpointFile{{Blob: jobs.Blob{Digest: jobs.DigestOf(state), Size: int64(len(state))}, Path: path}}
			err := os.WriteFile(path, state, 0o600)
			u.Save(c)
			return time.Hour, executor.Result{}, err
		}
		r.submit(1)
		for range 2 {
			r.offer(Allotment{Slots: 1})
			r.pass(5 * time.Minute)
			r.offer(Allotment{GiveBack: true})
			r.pass(5 * time.Minute)
		}
		r.locked(func() {
			if !resumed || r.checkpointed != 80*time.Second {
				t.Errorf("resumed: %t, with %s in checkpoints", resumed, r.checkpointed)
			}
		})
	})
}

func TestKeptWorkWithCheckpoints(t *testing.T) {
	// Each letter is a minute of running (r), being frozen (f) or being parked (p), or is a checkpoint (c).
	for history, minutes := range map[string]int{
		"rrrcrp":          1,
		"rrrcp":           0,
		"rrrcrfffrp":      2,
		"rrrcrpppppprp":   2,
		"rffrcrp":         1,
		"rrprcrrrp":       5,
		"rrrcrpprrrrcrrr": 1,
	} {
		var k keptWork
		var frozenAt time.Time
		var frozenFor time.Duration
		now := time.Unix(0, 0)
		restartPoint := now
		for _, event := range history {
			switch {
			case event == 'c':
				restartPoint = now
				continue
			case event == 'r' && !frozenAt.IsZero():
				frozenFor, frozenAt = frozenFor+now.Sub(frozenAt), time.Time{}
			case event != 'r' && frozenAt.IsZero():
				frozenAt = now
			}
			if k.noteRestartPoint(restartPoint, frozenFor); event == 'p' {
				k.noteParked(frozenAt, frozenFor)
			}
			now = now.Add(time.Minute)
		}
		if k.total() != time.Duration(minutes)*time.Minute {
			t.Errorf("%s: got %s, want %d minutes", history, k.total(), minutes)
		}
	}
}

func TestCostOfCopies(t *testing.T) {
	bundle := []*gridv1.Run{{Count: 1}}
	for name, test := range map[string]struct {
		then   func(*rig)
		counts bool
	}{
		"it wins":              {func(*rig) {}, true},
		"it loses":             {func(r *rig) { r.drop, r.copies, r.withhold = bundle, nil, true }, true},
		"the first run ceases": {func(r *rig) { r.copies = nil }, false},
	} {
		withRig(t, func(r *rig) {
			r.unit = takes(10 * time.Minute)
			r.locked(func() { r.copies = bundle })
			r.submit(1)
			r.pass(5 * time.Minute)
			r.locked(func() { test.then(r) })
			r.pass(time.Hour)
			r.locked(func() {
				if r.copied > 0 != test.counts || r.copied > 10*time.Minute {
					t.Errorf("%s: %s copied", name, r.copied)
				}
			})
		})
	}
}
