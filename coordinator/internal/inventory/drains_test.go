package inventory

import (
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestReconcileDrain(t *testing.T) {
	var never time.Time
	before, after := time.Unix(0, 1), time.Unix(0, 3)
	for name, test := range map[string]struct {
		stored              *bool
		confirmed, reported bool
		restoredAt          time.Time
		want                bool
	}{
		"the inventory was lost":           {nil, false, true, never, true},
		"a drain is on its way":            {new(true), false, false, after, true},
		"an undrain is on its way":         {new(false), false, true, never, false},
		"an undrain after a rollback":      {new(false), false, true, before, false},
		"an undrain before a rollback":     {new(false), false, true, after, true},
		"a drain that the entry has lost":  {new(false), true, true, never, true},
		"an agent claims to be in service": {new(true), true, false, never, true},
	} {
		e := &gridv1.MachineEntry{Drained: test.stored, DrainConfirmed: test.confirmed, DrainChanged: 2}
		reconcileDrain(e, test.reported, test.restoredAt)
		if e.GetDrained() != test.want || e.GetDrainConfirmed() != (test.want == test.reported) {
			t.Errorf("%s: %v", name, e)
		}
	}
}

func TestCheckInsAreLimitedForEachKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l limits
		allowed := 0
		for range 2 * checkInBurst {
			if l.allow(jobs.AgentID{1}) {
				allowed++
			}
		}
		if other := l.allow(jobs.AgentID{2}); allowed != checkInBurst || !other {
			t.Errorf("%d check-ins were allowed; one of another key: %t", allowed, other)
		}
		if time.Sleep(time.Second); !l.allow(jobs.AgentID{1}) {
			t.Error("the retry was refused")
		}
	})
}
