package waiting

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestStallBacksOffAndRestartsAtProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stall Stall
		var due []int
		for second := range 100 {
			if stall.Due(uint64(second / 50)) {
				due = append(due, second)
			}
			time.Sleep(time.Second)
		}
		if want := []int{3, 9, 21, 45, 80}; !slices.Equal(due, want) {
			t.Errorf("due after %v seconds, expected %v", due, want)
		}
	})
}
