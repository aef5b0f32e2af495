package records

import (
	"sync"
	"time"

	"idlegrid/jobs"
)

const secondsPerHour = int64(time.Hour / time.Second)

// ArchiveTotals describes a set of archived jobs.
type ArchiveTotals struct {
	Jobs           int
	BySubmitter    map[jobs.KeyID]int // jobs
	SealedUnits    uint64
	CancelledUnits uint64
	FirstExpiry    time.Time // zero without jobs

	checksum uint64
}

// addEntry adds a job that expires no earlier than the others.
func (t *ArchiveTotals) addEntry(e indexEntry) {
	one := ArchiveTotals{Jobs: 1, CancelledUnits: e.units, FirstExpiry: time.Unix(e.expires, 0), checksum: e.checksum}
	if e.sealed {
		one.SealedUnits, one.CancelledUnits = e.units, 0
	}
	t.add(one)
	t.BySubmitter[e.submitter]++
}

// add adds jobs that expire no earlier than the others.
func (t *ArchiveTotals) add(other ArchiveTotals) {
	if t.Jobs == 0 {
		t.BySubmitter, t.FirstExpiry = map[jobs.KeyID]int{}, other.FirstExpiry
	}
	t.Jobs += other.Jobs
	t.SealedUnits += other.SealedUnits
	t.CancelledUnits += other.CancelledUnits
	t.checksum ^= other.checksum
	for submitter, n := range other.BySubmitter {
		t.BySubmitter[submitter] += n
	}
}

// hourCache has the totals of the archived jobs by the hour of their expiry, so that a change causes a scan of only one hour.
type hourCache struct {
	mu     sync.Mutex // held during a scan, so that no outdated result is stored after an invalidation
	totals map[uint32]ArchiveTotals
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

// Archived returns the totals of the archived jobs that have not expired.
func (s *Store) Archived() ArchiveTotals { return s.archivedSince(s.o.Wall()) }

func (s *Store) archivedSince(start time.Time) (sum ArchiveTotals) {
	for _, hour := range s.hoursSince(secondAtOrAfter(start)) {
		sum.add(hour)
	}
	return sum
}

// hoursSince returns the totals of the jobs that expire at or after a second, for each hour that has any, in ascending order.
func (s *Store) hoursSince(start int64) (hours []ArchiveTotals) {
	s.hours.mu.Lock()
	defer s.hours.mu.Unlock()
	if s.hours.totals == nil {
		s.hours.totals = map[uint32]ArchiveTotals{}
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
func (a *archiveTx) nextHour(start int64) (totals ArchiveTotals) {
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
