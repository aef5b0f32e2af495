package outbox

import (
	"testing"
	"time"
)

func TestLostWorkIsDueOnlyAtTheDailyHour(t *testing.T) {
	hour, lost := time.Date(2027, time.January, 31, dailyReportHour, 0, 0, 0, time.Local), costs{lost: time.Hour}
	for name, c := range map[string]struct {
		costs         costs
		previous, now time.Duration // two steps, relative to the hour
		due           bool
	}{
		"before":               {lost, -time.Minute, -time.Second, false},
		"on time":              {lost, -time.Second, 0, true},
		"lost just afterwards": {lost, 0, time.Second, false},
		"asleep at the time":   {lost, -time.Hour, time.Minute, false},
		"the next day":         {lost, time.Minute, 24 * time.Hour, true},
		"only overhead":        {costs{overhead: time.Hour}, -time.Second, 0, false},
	} {
		o, s := New(Options{}), &Shard{}
		o.markDailyCosts(hour.Add(c.previous))
		o.addCosts(s, c.costs, hour.Add(c.previous))
		if o.markDailyCosts(hour.Add(c.now)); s.costsDue != c.due {
			t.Errorf("%s: due is %t", name, s.costsDue)
		}
	}
}
