package records

import (
	"sync"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

const secondsPerHour = int64(time.Hour / time.Second)

// ShortKeep is the longest lifetime of a short-lived job.
const ShortKeep = 24 * time.Hour

// Share is a set of jobs that the coordinator limits together.
type Share struct {
	Submitter  jobs.KeyID
	ShortLived bool
}

// ShareOf returns the share that a job counts towards.
func ShareOf(m *manifest.Manifest) Share { return shareOf(m.Submitter, m.Expires.Sub(m.Created)) }

func shareOf(submitter jobs.KeyID, lifetime time.Duration) Share {
	return Share{submitter, lifetime <= ShortKeep}
}

// Totals describes a set of jobs. The zero value is the empty set.
type Totals struct {
	Jobs        int
	ByShare     map[Share]int // jobs
	FirstExpiry time.Time

	// These cover only the archived jobs.
	SealedUnits, CancelledUnits uint64
	checksum                    uint64
}

// OverfillsOlderPeers reports whether there are clearly more jobs than a peer without an archive can store. The margin covers jobs
// that were admitted at the same moment, or counted twice.
func (t Totals) OverfillsOlderPeers() bool { return t.Jobs > MaxJobs+MaxJobs/10 }

// AddJobs adds jobs that are not archived.
func (t *Totals) AddJobs(list ...Job) {
	for _, job := range list {
		t.add(Totals{Jobs: 1, FirstExpiry: job.Manifest.Expires})
		t.ByShare[ShareOf(job.Manifest)]++
	}
}

func (t *Totals) addEntry(e indexEntry) {
	one := Totals{Jobs: 1, CancelledUnits: e.units, FirstExpiry: time.Unix(e.expires, 0), checksum: e.checksum}
	if e.sealed {
		one.SealedUnits, one.CancelledUnits = e.units, 0
	}
	t.add(one)
	t.ByShare[shareOf(e.submitter, e.lifetime)]++
}

// add adds a set that is not empty.
func (t *Totals) add(other Totals) {
	if t.Jobs == 0 {
		t.ByShare = map[Share]int{}
	}
	if t.Jobs == 0 || other.FirstExpiry.Before(t.FirstExpiry) {
		t.FirstExpiry = other.FirstExpiry
	}
	t.Jobs += other.Jobs
	t.SealedUnits += other.SealedUnits
	t.CancelledUnits += other.CancelledUnits
	t.checksum ^= other.checksum
	for share, n := range other.ByShare {
		t.ByShare[share] += n
	}
}

// hourCache has the totals of the archived jobs by the hour of their expiry, so that a change causes a scan of only one hour.
type hourCache struct {
	mu     sync.Mutex // held during a scan, so that no outdated result is stored after an invalidation
	totals map[uint32]Totals
}

func (c *hourCache) invalidate(hours []uint32) {
	if len(hours) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, hour := range hours {
		delete(c.totals, hour)
	}
}

// Totals returns the totals of all jobs that have not expired. A job that is being archived at this moment may count twice.
func (s *Store) Totals() Totals {
	inMemory := s.UnarchivedJobs()
	totals := s.archivedSince(s.o.Wall())
	totals.AddJobs(inMemory...)
	return totals
}

func (s *Store) archivedSince(start time.Time) (sum Totals) {
	for _, hour := range s.hoursSince(secondAtOrAfter(start)) {
		sum.add(hour)
	}
	return sum
}

// hoursSince returns the totals of the jobs that expire at or after a second, for each hour that has any, in ascending order.
func (s *Store) hoursSince(start int64) (hours []Totals) {
	s.hours.mu.Lock()
	defer s.hours.mu.Unlock()
	if s.hours.totals == nil {
		s.hours.totals = map[uint32]Totals{}
	}
	s.lookUp(func(a *archiveTx) {
		for {
			totals := a.nextHour(start)
			if totals.Jobs == 0 {
				return
			}
			hours, start = append(hours, totals), endOfHour(totals.FirstExpiry.Unix())
		}
	})
	return hours
}

func endOfHour(second int64) int64 { return (second/secondsPerHour + 1) * secondsPerHour }

// nextHour returns the totals from a second to the end of the next hour that has jobs. The caller holds the lock of the hourCache.
func (a *archiveTx) nextHour(start int64) (totals Totals) {
	cache := a.store.hours.totals
	var hour uint32
	var isWhole bool
	for e := range a.expiringAfter(start, jobs.JobID{}) {
		if totals.Jobs == 0 {
			hour = uint32(e.expires / secondsPerHour)
			isWhole = start <= int64(hour)*secondsPerHour
			if cached, ok := cache[hour]; ok && isWhole {
				return cached
			}
		} else if uint32(e.expires/secondsPerHour) != hour {
			break
		}
		totals.addEntry(e)
	}
	if isWhole {
		cache[hour] = totals
	}
	return totals
}
