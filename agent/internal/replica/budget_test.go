package replica

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestRepairStaysWithinItsBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := Budget{Rate: 1000}
		begun := time.Now()
		for range 150 {
			must(t, b.spend(t.Context(), 7000, begun.Add(time.Hour), func() error { time.Sleep(time.Second); return nil }))
		}
		if most := int64(time.Since(begun).Seconds())*1000 + 7000; b.moved > most || b.moved < most-14000 {
			t.Errorf("%d bytes in %v, at most %d", b.moved, time.Since(begun), most)
		}
	})
}

// TestRefusalsCostLittle: a large blob that is refused at once does not keep others waiting for the budget; one that breaks
// off does, for as long as it took.
func TestRefusalsCostLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := Budget{Rate: 1000}
		for _, took := range []time.Duration{0, time.Minute} {
			refused := errors.New("no room")
			if err := b.spend(t.Context(), 1<<30, time.Now(), func() error { time.Sleep(took); return refused }); !errors.Is(err, refused) {
				t.Error(err)
			}
			begun := time.Now()
			must(t, b.spend(t.Context(), 1, begun.Add(time.Hour), func() error { return nil }))
			if rest := time.Since(begun); rest != max(took, minFailurePause) {
				t.Errorf("after one that took %v the next waited %v", took, rest)
			}
			time.Sleep(time.Second)
		}
		if b.moved != 2 {
			t.Errorf("%d bytes count as moved", b.moved)
		}
	})
}
