package when

import (
	"math"
	"testing"
	"time"
)

func TestBackoff(t *testing.T) {
	for failures, want := range map[int]time.Duration{0: time.Second, 1: 2 * time.Second, 3: 8 * time.Second, 4: 15 * time.Second, math.MaxInt: 15 * time.Second} {
		if got := Backoff(time.Second, 15*time.Second, failures); got != want {
			t.Errorf("after %d failures: %s, expected %s", failures, got, want)
		}
	}
}

func TestNeverIsAfterEveryDeadline(t *testing.T) {
	far := time.Now().AddDate(100, 0, 0)
	if Earlier(Never(), far) != far || Later(Never(), far) != Never() || time.Until(Never()) <= 0 {
		t.Errorf("%s is not after %s", Never(), far)
	}
}
