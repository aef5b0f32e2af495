package liveoutput

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func read(t *testing.T, b *Board, seen *gridv1.OutputRequest) *gridv1.OutputReply {
	t.Helper()
	reply, err := b.Read(jobs.UnitID{}, seen)
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

func TestOffsets(t *testing.T) {
	b := NewBoard(false)
	write, end := b.Start(jobs.UnitID{})
	write([]byte("abc"), false)
	write(make([]byte, keptBytes+5), true)
	first := read(t, b, nil)
	if s := first.GetStderr(); s.GetOffset() != 5 || len(s.GetData()) != keptBytes {
		t.Errorf("%d bytes at %d", len(s.GetData()), s.GetOffset())
	}
	for want, seen := range map[string]*gridv1.OutputRequest{
		"c": {Run: first.GetRun(), StdoutOffset: 2}, "": {Run: first.GetRun(), StdoutOffset: math.MaxUint64}, "abc": {StdoutOffset: 2},
	} {
		if got := read(t, b, seen).GetStdout().GetData(); string(got) != want {
			t.Errorf("after %v: %q, want %q", seen, got, want)
		}
	}
	end()
	if _, err := b.Read(jobs.UnitID{}, nil); jobs.KindOf(err) != jobs.NotFound {
		t.Errorf("after the end: %v", err)
	}
}

func TestDelayHidesThePresent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBoard(true)
		write, _ := b.Start(jobs.UnitID{})
		visible := map[int]int{0: 1, 9: 10, 119: 10, 120: 60, 179: 60, 180: 120, 239: 120, 240: 150} // bytes, by the second
		for second := range 241 {
			if second < 150 { // then the unit is frozen
				write([]byte{'.'}, false)
			}
			if want, ok := visible[second]; ok {
				if got := len(read(t, b, nil).GetStdout().GetData()); got != want {
					t.Errorf("after %d s: %d bytes, want %d", second, got, want)
				}
			}
			time.Sleep(time.Second)
		}
	})
}
