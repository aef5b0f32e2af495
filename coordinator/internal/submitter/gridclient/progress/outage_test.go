package progress

import (
	"strings"
	"testing"
	"time"
)

func TestOutageMessages(t *testing.T) {
	var (
		o      outage
		notice OutageNotice
		now    = time.Now()
	)
	const lost, back = "cannot reach the grid", "the grid is reachable again"
	for _, step := range []struct {
		name     string
		attempts int
		every    time.Duration
		answered bool
		want     string
	}{
		{"the lid closes", 1, time.Second, false, ""},
		{"the laptop wakes", 1, 14 * time.Hour, false, ""},
		{"it looks for its network", 30, time.Second, false, ""},
		{"it has reconnected", 1, time.Second, true, ""},
		{"an outage begins", 50, time.Second, false, ""},
		{"it lasts", 400, time.Second, false, lost},
		{"it ends", 3, time.Second, true, back},
		{"another, with slow attempts", 5, time.Minute, false, lost},
	} {
		got := ""
		for range step.attempts {
			now = now.Add(step.every)
			o.recordAttempt(step.answered, now)
			start, _, _ := strings.Cut(notice.Next(Poll{Unreachable: o.isLong()}), ",")
			got += start
		}
		if got != step.want {
			t.Errorf("%s: got %q, expected %q", step.name, got, step.want)
		}
	}
}
