package publish

import (
	"testing"
	"time"

	"idlegrid/jobs/record"
)

func TestHoldAndReleaseOutrankASimultaneousChangeOfPriority(t *testing.T) {
	for _, sequence := range []uint64{0, uint64(time.Now().Add(time.Hour).UnixMilli())} {
		for _, held := range []bool{false, true} {
			base := record.Control{Sequence: sequence, Held: held}
			priority := nextControl(base, sequence, func(c *record.Control) { c.Priority = 5 })
			if !priority.Replaces(&base) || priority.Held != held || priority.Priority != 5 {
				t.Errorf("the priority turns %+v into %+v", base, priority)
			}
			for _, hold := range []bool{false, true} {
				if c := nextControl(base, sequence, func(c *record.Control) { c.Held = hold }); !c.Replaces(&priority) || c.Held != hold {
					t.Errorf("%+v does not replace %+v", c, priority)
				}
			}
		}
	}
}
