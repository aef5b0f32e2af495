package audit

import (
	"cmp"
	"maps"
	"time"

	"idlegrid/jobs"
)

const (
	// maxRefusals and maxRefusalsPerCaller bound the refusals that are logged in an hour.
	maxRefusals          = 200
	maxRefusalsPerCaller = 10
	// repeatAfter is how long the same refusal of a caller without a key is not logged again. A PC may try an expired token each
	// time that it starts, and these times would show when its owner arrives.
	repeatAfter = 30 * day
)

// refusalLimiter decides which refusals are logged. Its zero value is ready for use.
type refusalLimiter struct {
	hour     time.Time
	total    int            // in that hour
	byCaller map[string]int // likewise
	skipped  int
	keyless  map[jobs.Digest]time.Time // when each refusal of a caller without a key was logged
}

func refusalID(e *Event) jobs.Digest {
	return jobs.DigestOf([]byte(e.Address + "\n" + e.Call + "\n" + e.Token + "\n" + e.Reason))
}

// admit reports whether to log a refusal, and if so sets its count of skipped ones.
func (r *refusalLimiter) admit(e *Event) bool {
	if _, repeated := r.keyless[refusalID(e)]; repeated && e.By.Key == "" {
		return false
	}
	if hour := e.Time.Truncate(time.Hour); !hour.Equal(r.hour) {
		r.hour, r.total, r.byCaller = hour, 0, map[string]int{}
	}
	caller := cmp.Or(e.By.Key, e.Address)
	if r.total >= maxRefusals || r.byCaller[caller] >= maxRefusalsPerCaller {
		r.skipped++
		return false
	}
	r.total++
	r.byCaller[caller]++
	e.Skipped, r.skipped = r.skipped, 0
	return true
}

func (r *refusalLimiter) remember(e *Event) {
	if r.keyless == nil {
		r.keyless = map[jobs.Digest]time.Time{}
	}
	if e.By.Key == "" {
		r.keyless[refusalID(e)] = e.Time
	}
}

func (r *refusalLimiter) forget(now time.Time) {
	maps.DeleteFunc(r.keyless, func(_ jobs.Digest, logged time.Time) bool { return now.Sub(logged) > repeatAfter })
}
