package records

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer/records/internal/stored"
)

const (
	// SweepEvery is how often Sweep is meant to be called. A longer gap counts as only this much running time, because the machine
	// may have slept.
	SweepEvery = 10 * time.Minute
	// readingEvery is the running time between two readings of the clock. A restart loses the time since the last one.
	readingEvery = time.Hour
	// confirmations is how many of the last maxReadings must have reached a time to confirm it. They span 24 hours.
	confirmations = 25
	maxReadings   = 2*confirmations - 1
)

// keyReadings is where stored.BucketMeta has the readings: seconds since 1970, big endian, the oldest first.
var keyReadings = []byte("clock")

// clockReadings is what the clock showed in the last hours in which this peer ran. Their median withstands a wrong date in either
// direction. Their minimum would not do: a PC that starts with an old date each morning would never delete anything.
type clockReadings struct {
	mu       sync.Mutex
	readings []int64
	ticked   time.Time     // the last call of tick, by the monotonic clock
	running  time.Duration // since the last reading
}

// tick counts running time. If a reading is due, it takes one and returns the value to store.
func (c *clockReadings) tick(now time.Time) (value []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running += min(time.Since(c.ticked), SweepEvery)
	if c.ticked = time.Now(); c.running < readingEvery {
		return nil
	}
	c.running -= readingEvery
	c.readings = append(c.readings[max(0, len(c.readings)+1-maxReadings):], now.Unix())
	for _, seconds := range c.readings {
		value = binary.BigEndian.AppendUint64(value, uint64(seconds))
	}
	return value
}

func (c *clockReadings) load(tx *bbolt.Tx) error {
	c.ticked = time.Now()
	for value := tx.Bucket(stored.BucketMeta).Get(keyReadings); len(value) >= 8; value = value[8:] {
		c.readings = append(c.readings, int64(binary.BigEndian.Uint64(value)))
	}
	return nil
}

// readClock counts the running time since its last call, and stores a reading of the clock if one is due.
func (s *Store) readClock(now time.Time) error {
	value := s.clock.tick(now)
	if value == nil {
		return nil
	}
	if err := s.update(s.db.Update, func(tx *stored.Tx) error { return tx.Bolt.Bucket(stored.BucketMeta).Put(keyReadings, value) }); err != nil {
		return fmt.Errorf("store the running time: %w", err)
	}
	return nil
}

// ConfirmedTime returns the latest time, up to now, that the clock has shown to be past during 24 of the last 48 hours in which this
// peer ran. Those hours add up across restarts. It is the zero time until the peer has run that long. Whatever is deleted by its date
// must go by this time, so that a wrong date deletes nothing unless it lasts longer.
func (s *Store) ConfirmedTime(now time.Time) time.Time {
	s.clock.mu.Lock()
	defer s.clock.mu.Unlock()
	if len(s.clock.readings) < confirmations {
		return time.Time{}
	}
	sorted := slices.Sorted(slices.Values(s.clock.readings))
	return slices.MinFunc([]time.Time{time.Unix(sorted[len(sorted)-confirmations], 0), now}, time.Time.Compare)
}
