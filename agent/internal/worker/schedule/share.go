package schedule

import (
	"cmp"
	"hash/maphash"
	"math"
	"time"

	"idlegrid/jobs"
)

const (
	// TimeSlice is how long a job keeps its turn in each slot. Changing jobs restarts an executor, which short units must not
	// pay for each time.
	TimeSlice = 2 * time.Second
	// usageHalfLife is how fast fair share forgets the time that a person has used.
	usageHalfLife = 24 * time.Hour
	// maxPeople bounds the people whose usage is remembered.
	maxPeople = 1000
)

// Share accounts for the slot time that each person has used on this agent. A person with several logins has one account.
type Share struct {
	usage map[string]usage
	seed  maphash.Seed
}

type usage struct {
	seconds float64
	at      time.Time
}

func (u usage) decayed(now time.Time) float64 {
	return u.seconds * math.Exp2(-now.Sub(u.at).Seconds()/usageHalfLife.Seconds())
}

// NewShare returns a Share in which no time has been used.
func NewShare() *Share { return &Share{usage: map[string]usage{}, seed: maphash.MakeSeed()} }

// Charge adds slot time to a person's usage.
func (s *Share) Charge(person string, used time.Duration, now time.Time) {
	if _, known := s.usage[person]; !known && len(s.usage) >= maxPeople {
		s.forgetLightestUser(now)
	}
	s.usage[person] = usage{s.usage[person].decayed(now) + used.Seconds(), now}
}

func (s *Share) forgetLightestUser(now time.Time) {
	lightest, least := "", math.Inf(1)
	for person, u := range s.usage {
		if seconds := u.decayed(now); seconds < least {
			lightest, least = person, seconds
		}
	}
	delete(s.usage, lightest)
}

// Standing is a person's place in fair share.
type Standing struct {
	usedSeconds float64
	lot         uint64 // breaks ties, differently on each agent
}

// Standing returns a person's standing. Only standings of the same time are comparable.
func (s *Share) Standing(person string, now time.Time) Standing {
	return Standing{s.usage[person].decayed(now), maphash.String(s.seed, person)}
}

// Turn is a job's place in the order in which jobs get slots.
type Turn struct {
	Preferred bool // this machine's policy prefers the submitter
	Standing  Standing
	Priority  int32
	LastTurn  time.Time // when the job's last time slice ended
	Created   time.Time
	Job       jobs.JobID
}

// Compare orders turns. Preferred people go first, and then the person who has used less time on this agent. One person's jobs
// go by priority, and then take turns, starting with the oldest.
func (t *Turn) Compare(other *Turn) int {
	switch {
	case t.Preferred && !other.Preferred:
		return -1
	case other.Preferred && !t.Preferred:
		return 1
	}
	return cmp.Or(
		cmp.Compare(t.Standing.usedSeconds, other.Standing.usedSeconds),
		cmp.Compare(t.Standing.lot, other.Standing.lot),
		cmp.Compare(other.Priority, t.Priority),
		t.LastTurn.Compare(other.LastTurn),
		t.Created.Compare(other.Created),
		jobs.Digest(t.Job).Compare(jobs.Digest(other.Job)),
	)
}
