package collect

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestRoundsFollowProgressAndBackOffWithoutIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pace, now := newPace(10, true), jobState{finished: 1}
		if pace.due(jobState{}) || !pace.due(now) {
			t.Error("the first round must wait for the first finished unit")
		}
		pace.after(now, false, true, 0)
		if time.Sleep(time.Hour); pace.due(now) {
			t.Error("a round is due although nothing has changed")
		}
		rounds := 0
		pace.after(now, true, false, 0)
		for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
			if pace.due(now) {
				rounds++
				pace.after(now, true, false, 0)
			}
		}
		if rounds < 6 || rounds > 15 {
			t.Errorf("%d rounds in a minute for a result that stays missing", rounds)
		}
		pace.after(now, false, true, time.Second)
		if pace.due(jobState{finished: 2}) || !pace.due(jobState{finished: 10, over: true}) {
			t.Error("after a slow round, only the job's end may start the next one at once")
		}
	})
}

func TestPatientRoundsGetRarer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pace := newPace(10, false)
		if pace.due(jobState{finished: 1}) || !pace.due(jobState{finished: 10, over: true}) {
			t.Error("at the start, only the job's end may cause a round")
		}
		rounds := 0
		for second := range uint64(3600) {
			if now := (jobState{finished: second}); pace.due(now) {
				rounds++
				pace.after(now, false, true, 0)
			}
			time.Sleep(time.Second)
		}
		if rounds < 120 || rounds > 220 {
			t.Errorf("%d rounds in an hour", rounds)
		}
	})
}
