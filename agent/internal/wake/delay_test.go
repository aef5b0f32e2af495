package wake

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

func TestDelayIsLearnedFromAPeerThatSawThePCLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pc := sleeper(1)
		pc.Availability.Delay = 5 * time.Minute
		newBoard := func() *Board {
			return &Board{notices: map[jobs.AgentID]*Notice{pc.Agent: pc}, left: map[jobs.AgentID]time.Time{}}
		}
		witness, latecomer := newBoard(), newBoard()
		expect := func(when string, want bool) {
			t.Helper()
			latecomer.Resumed()
			passed, err := witness.passedDelays(latecomer.runningDelays())
			if err := errors.Join(err, latecomer.endDelays(passed)); err != nil || latecomer.delays(time.Now())[pc.Agent] != want {
				t.Errorf("%s: want a delay: %t; %v", when, want, err)
			}
		}
		witness.SeeMembers([]peer.Member{{ID: pc.Agent}})
		expect("while the witness still lists the PC", true)
		witness.SeeMembers(nil)
		time.Sleep(4 * time.Minute)
		expect("during the delay", true)
		time.Sleep(time.Minute)
		expect("after the delay", false)
		witness.Resumed()
		expect("after both have slept", true)
		if time.Sleep(5 * time.Minute); len(latecomer.runningDelays()) > 0 {
			t.Error("the delay does not end without a witness")
		}
	})
}
