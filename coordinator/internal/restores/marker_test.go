package restores

import (
	"slices"
	"testing"
	"time"

	"idlegrid/agent/peer/identity/identitytest"
)

func TestMarkerNeedsNoAgentAndKeepsTheNotes(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		lost := f.forget(t.Context(), "drained")
		dir, at := identitytest.Folder(t), time.Now()
		if err := Mark(dir, at); err != nil {
			t.Fatal(err)
		}
		f.options.LostAt, f.o.LostAt = at, at
		for range 2 {
			time.Sleep(time.Hour)
			if err := f.ApplyMarker(dir); err != nil {
				t.Fatal(err)
			}
			f.restart(t)
		}
		f.Observe(f.agent.ID, lost[0])
		if !f.RestoredAt().Equal(at) || f.restores != 1 || !slices.Equal(f.recovered, []string{"drained"}) {
			t.Errorf("restored %d times, at %s; recovered %q", f.restores, f.RestoredAt(), f.recovered)
		}
	})
}
