package progress

import "time"

const (
	// PollEvery is the usual time between two polls of a job whose end is awaited.
	PollEvery    = 500 * time.Millisecond
	minPollDelay = 50 * time.Millisecond
	maxPollDelay = 2 * time.Second
	// pollsPerWait limits that delay to this fraction of the time that a job has taken, and of the time that it still needs.
	pollsPerWait = 5

	// promptPollEvery is the usual time between two polls of a prompt watch.
	promptPollEvery = 250 * time.Millisecond
	// delayPerJob and delayPerPollTime lengthen it for many jobs and for slow polls.
	delayPerJob      = 25 * time.Millisecond
	delayPerPollTime = 3
	// pollsPerAge limits it to this fraction of the watch's age.
	pollsPerAge = 10
)

// pollDelay is short while jobs have just started or are about to end, when half a second would be a large part of the wait. It
// is long in between, because every poll takes CPU time from units on the stewards.
func pollDelay(waited time.Duration, all []Status) time.Duration {
	var done, unleased uint64
	for _, s := range all {
		done, unleased = done+s.Done(), unleased+s.Open-min(s.Lent, s.Open)
	}
	longest := PollEvery
	switch {
	case done == 0:
	case unleased == 0 && waited < time.Minute:
		return minPollDelay
	default:
		remaining := float64(waited) * float64(unleased) / float64(done) // at the rate so far
		longest = max(PollEvery, time.Duration(min(remaining/pollsPerWait, float64(maxPollDelay))))
	}
	return min(longest, max(minPollDelay, waited/pollsPerWait))
}

// promptDelay is shorter while a watch is young, because its job may be a tiny one.
func promptDelay(age time.Duration, jobCount int, pollTime time.Duration) time.Duration {
	usual := min(max(age/pollsPerAge, minPollDelay), promptPollEvery)
	return min(max(usual, time.Duration(jobCount)*delayPerJob, delayPerPollTime*pollTime), maxPollDelay)
}
