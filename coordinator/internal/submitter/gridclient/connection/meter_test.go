package connection

import (
	"fmt"
	"testing"
)

func TestMeterCountsEachBlobOnce(t *testing.T) {
	var m Meter
	first, second := m.Expect(10), m.Expect(5)
	expect := func(when string, want int64) {
		t.Helper()
		if done, total := m.Bytes(); done != want || total != 15 {
			t.Errorf("%s: %d of %d bytes, want %d of 15", when, done, total, want)
		}
	}
	fmt.Fprint(first.Restart(), "1234")
	expect("first attempt", 4)
	fmt.Fprint(first.Restart(), "12")
	expect("second attempt", 2)
	fmt.Fprint(second.Restart(), "too long")
	expect("a peer sends too much", 7)
	first.End()
	second.End()
	expect("ended", 15)
}
