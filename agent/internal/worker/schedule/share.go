package schedule

import (
	"cmp"
	"hash/maphash"
	"math"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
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
	pending time.Duration // of the person's current time slice; it is not in seconds yet
	express allowance
}

func (u usage) decayed(now time.Time) float64 {
	return u.seconds * math.Exp2(-now.Sub(u.at).Seconds()/usageHalfLife.Seconds())
}

// NewShare returns a Share in which no time has been used.
func NewShare() *Share { return &Share{usage: map[string]usage{}, seed: maphash.MakeSeed()} }

// Charge adds slot time to a person's usage. Their standing changes only once the charges of all their jobs add up to a slice,
// and Charge reports whether it has.
func (s *Share) Charge(person string, used, slice time.Duration, now time.Time) (changed bool) {
	u := s.usageOf(person, now)
	u.pending += used
	if changed = u.pending >= slice; changed {
		u.seconds, u.at, u.pending = u.decayed(now)+u.pending.Seconds(), now, 0
	}
	s.usage[person] = u
	return changed
}

// usageOf returns a person's usage, and makes room to store it.
func (s *Share) usageOf(person string, now time.Time) usage {
	u, known := s.usage[person]
	if !known && len(s.usage) >= maxPeople {
		s.forgetLightestUser(now)
	}
	return u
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

// Turn is a job's place in the order in which jobs get slots. The worker sets the exported fields, and Share.Rank the others.
type Turn struct {
	Person    string // the account in fair share
	Preferred bool   // this machine's policy prefers the submitter
	Priority  int32
	LastTurn  time.Time // when the job's last time slice ended
	Created   time.Time
	Job       jobs.JobID
	Units     uint64
	HasWork   bool // the job may have units for this agent

	usedSeconds float64       // by the person
	lot         uint64        // breaks ties between people, differently on each agent
	allowance   time.Duration // above 0 for an express turn; see express.go
	overtakes   bool          // it is an express turn, and a person with work has used less
}

// Rank brings the turns of all jobs up to date. Only turns that were ranked together are comparable.
func (s *Share) Rank(turns []*Turn, now time.Time) {
	leastUsed, topPriority := math.Inf(1), map[string]int32{}
	for _, t := range turns {
		t.usedSeconds, t.lot = s.usage[t.Person].decayed(now), maphash.String(s.seed, t.Person)
		if !t.HasWork {
			continue
		}
		leastUsed = min(leastUsed, t.usedSeconds)
		if top, known := topPriority[t.Person]; !known || t.Priority > top {
			topPriority[t.Person] = t.Priority
		}
	}
	for _, t := range turns {
		top, known := topPriority[t.Person]
		t.allowance = 0
		if t.Units <= smallJobUnits && (!known || t.Priority >= top) {
			t.allowance = s.usage[t.Person].express.available(now)
		}
		t.overtakes = t.allowance > 0 && t.usedSeconds > leastUsed
	}
}

// Compare orders turns. Preferred people go first, then express turns, and then the person who has used less time on this agent.
// One person's jobs go by priority, and then take turns, starting with the oldest.
func (t *Turn) Compare(other *Turn) int {
	return cmp.Or(
		lists.TrueFirst(t.Preferred, other.Preferred),
		lists.TrueFirst(t.allowance > 0, other.allowance > 0),
		cmp.Compare(t.usedSeconds, other.usedSeconds),
		cmp.Compare(t.lot, other.lot),
		cmp.Compare(other.Priority, t.Priority),
		t.LastTurn.Compare(other.LastTurn),
		t.Created.Compare(other.Created),
		jobs.Digest(t.Job).Compare(jobs.Digest(other.Job)),
	)
}
