package inventory

import (
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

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
		"an undrain after a restore":       {new(false), false, true, before, false},
		"an undrain before a restore":      {new(false), false, true, after, true},
		"a drain that the entry has lost":  {new(false), true, true, never, true},
		"an agent claims to be in service": {new(true), true, false, never, true},
	} {
		e := &gridv1.MachineEntry{Drained: test.stored, DrainConfirmed: test.confirmed, DrainChanged: 2}
		reconcileDrain(e, test.reported, false, test.restoredAt)
		if e.GetDrained() != test.want || e.GetDrainConfirmed() != (test.want == test.reported) {
			t.Errorf("%s: %v", name, e)
		}
	}
}

func TestOnlyAKnownOldAgentIsTooOld(t *testing.T) {
	for version, want := range map[string]bool{
		"0.0.1": true, "0.0.999": true, "0.0.1935": true, "0.0.2102": true,
		"0.0.2103": false, "0.0.10000": false, "0.1.0": false, "1.0.1": false,
		"0.0.0": false, "": false, "unknown": false, "(devel)": false, "v0.0.0-20270105120000-886266820000": false,
	} {
		if got := isTooOld(&gridv1.MachineDetails{Version: version, Revision: 7}, "0.0.2200"); got != want {
			t.Errorf("version %q: got %t", version, got)
		}
		if !isTooOld(&gridv1.MachineDetails{Version: version, Revision: 6}, "0.0.3") {
			t.Errorf("version %q of revision 6 is not too old", version)
		}
	}
	if isTooOld(nil, "0.0.2200") {
		t.Error("a machine without details is too old")
	}
	if isTooOld(&gridv1.MachineDetails{Version: "0.0.2", Revision: 7}, "0.0.3") {
		t.Error("a build of a new repository is too old for a coordinator from that repository")
	}
}

// Answers get lost, and the agent is upgraded and downgraded, in any order with the operator's decisions.
func TestDrainOfAnOldAgentLeavesTheOperatorsSetting(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		e, restoredAt := &gridv1.MachineEntry{}, rapid.SampledFrom([]time.Time{{}, time.Unix(1, 0)}).Draw(t, "restored")
		var isDrained, operatorWants bool
		checkIn := func(t *rapid.T) (answer bool) {
			tooOld := rapid.Bool().Draw(t, "too old")
			reconcileDrain(e, isDrained, tooOld, restoredAt)
			return e.GetDrained() || tooOld
		}
		t.Repeat(map[string]func(*rapid.T){
			"check-in":    func(t *rapid.T) { isDrained = checkIn(t) },
			"lost answer": func(t *rapid.T) { checkIn(t) },
			"operator": func(t *rapid.T) {
				operatorWants = rapid.Bool().Draw(t, "drain")
				setDrained(e, operatorWants, time.Unix(2, 0))
			},
			"": func(t *rapid.T) {
				if e.GetDrained() != operatorWants {
					t.Fatalf("the operator's setting is %t, but the entry is %v", operatorWants, e)
				}
			},
		})
	})
}

// The backup is from the time when the agent was too old. If it has been upgraded since, its drain may be an operator's.
func TestRestoreLiftsNoDrainOfAnUpgradedAgent(t *testing.T) {
	for _, stillTooOld := range []bool{true, false} {
		e := &gridv1.MachineEntry{}
		reconcileDrain(e, false, true, time.Time{})
		reconcileDrain(e, true, stillTooOld, time.Unix(5, 0))
		if reconcileDrain(e, true, false, time.Unix(5, 0)); e.GetDrained() == stillTooOld {
			t.Errorf("too old at the restore: %t; the entry is %v", stillTooOld, e)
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
