package archive

import (
	"maps"
	"sync"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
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
func ShareOf(submitter jobs.KeyID, lifetime time.Duration) Share {
	return Share{submitter, lifetime <= ShortKeep}
}

// Totals describes a set of jobs. The zero value is the empty set.
type Totals struct {
	Jobs        int
	ByShare     map[Share]int // jobs
	FirstExpiry time.Time
	Checksum    uint64 // see gridv1.ArchivedHour

	SealedUnits, CancelledUnits uint64
}

func (t *Totals) addEntry(e indexEntry) {
	one := Totals{Jobs: 1, CancelledUnits: e.units, FirstExpiry: time.Unix(e.expires, 0), Checksum: e.checksum}
	if e.sealed {
		one.SealedUnits, one.CancelledUnits = e.units, 0
	}
	t.add(one)
	t.ByShare[ShareOf(e.submitter, e.lifetime)]++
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
	t.Checksum ^= other.Checksum
	for share, n := range other.ByShare {
		t.ByShare[share] += n
	}
}

// hourCache has the totals of the archived jobs by the hour of their expiry, so that a change causes a scan of only one hour.
type hourCache struct {
	mu      sync.Mutex
	totals  map[uint32]Totals
	version uint64 // counts the invalidations
}

// snapshot returns a copy, which a scan can use and extend without the lock.
func (c *hourCache) snapshot() (totals map[uint32]Totals, version uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	totals = make(map[uint32]Totals, len(c.totals))
	maps.Copy(totals, c.totals)
	return totals, c.version
}

// replace stores an extended snapshot, unless the archive has changed since it was taken.
func (c *hourCache) replace(totals map[uint32]Totals, version uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.version == version {
		c.totals = totals
	}
}

func (t *tx) invalidateHour(expires time.Time) {
	c := &t.archive.hours
	t.DB.AfterCommit(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.version++
		delete(c.totals, record.HourOf(expires))
	})
}

// TotalsSince returns the totals of the jobs that expire at or after a time.
func (a *Archive) TotalsSince(start time.Time) (sum Totals, err error) {
	hours, err := a.hoursSince(secondAtOrAfter(start))
	for _, hour := range hours {
		sum.add(hour)
	}
	return sum, err
}

// hoursSince returns the totals of the jobs that expire at or after a second, for each hour that has any, in ascending order.
func (a *Archive) hoursSince(start int64) ([]Totals, error) {
	cache, version := a.hours.snapshot()
	hours, err := read(a, func(t *tx) (hours []Totals) {
		for hour := t.nextHour(start, cache); hour.Jobs > 0; hour = t.nextHour(endOfHour(hour.FirstExpiry.Unix()), cache) {
			hours = append(hours, hour)
		}
		return hours
	})
	if err == nil {
		a.hours.replace(cache, version)
	}
	return hours, err
}

func endOfHour(second int64) int64 { return (second/secondsPerHour + 1) * secondsPerHour }

// nextHour returns the totals from a second to the end of the next hour that has jobs. It adds a whole hour to the cache.
func (t *tx) nextHour(start int64, cache map[uint32]Totals) (totals Totals) {
	var hour uint32
	var isWhole bool
	for e := range t.expiringAfter(start, jobs.JobID{}) {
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
