package audit

import (
	"fmt"
	"strings"
	"testing"

	"idlegrid/agent/peer/durable/durabletest"
)

func TestAFullDiskLosesNothing(t *testing.T) {
	durabletest.OnFullDisk(t, func(t *testing.T, fill func() (free func())) {
		const revoked = 400
		f, free := newFixture(t), fill()
		for i := range revoked {
			f.Record(Event{Kind: Revoke, Target: person(fmt.Sprint(i)), Reason: strings.Repeat("x", 50)})
		}
		fullErr := f.Err()
		free()
		if events, damaged := f.read(Filter{}); fullErr == nil || len(events) == 0 || len(events) == revoked || damaged > 0 {
			t.Errorf("the full disk has %d events and %d damaged lines, error %v", len(events), damaged, fullErr)
		}
		f.Maintain()
		if events, damaged := f.read(Filter{}); f.Err() != nil || len(events) != revoked || damaged > 0 {
			t.Errorf("with room again it has %d events and %d damaged lines, error %v", len(events), damaged, f.Err())
		}
	})
}
