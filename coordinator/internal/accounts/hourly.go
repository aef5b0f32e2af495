package accounts

import (
	"encoding/binary"
	"time"

	"go.etcd.io/bbolt"

	"idlegrid/jobs/record"
)

// noCounter is the counter of an hourly that is exported only by window.
const noCounter series = ""

// hourly is a sum over the whole pool, by hour: a time in microseconds, or a count. The Book's mutex guards it.
type hourly struct {
	bucket  []byte
	counter series
	pending map[uint32]uint64 // not on disk yet
}

func newHourly(bucket []byte, counter series) *hourly {
	return &hourly{bucket: bucket, counter: counter, pending: map[uint32]uint64{}}
}

func (h *hourly) add(now time.Time, us uint64) { h.pending[record.HourOf(now)] += us }

// each calls add for the hours that begin at since or later and before until, possibly twice for one hour.
func (h *hourly) each(db *bbolt.DB, since, until time.Time, add func(hour uint32, us uint64)) error {
	first, end := hours(since, until)
	for hour, us := range h.pending {
		if hour >= first && hour < end {
			add(hour, us)
		}
	}
	return db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(h.bucket).Cursor()
		for k, v := c.Seek(binary.BigEndian.AppendUint32(nil, first)); k != nil; k, v = c.Next() {
			hour := binary.BigEndian.Uint32(k)
			if hour >= end {
				break
			}
			us, _ := number(v) // load has checked it
			add(hour, us)
		}
		return nil
	})
}

func (h *hourly) sum(db *bbolt.DB, since, until time.Time) (total uint64, err error) {
	err = h.each(db, since, until, func(_ uint32, us uint64) { total += us })
	return total, err
}

// write adds the pending time to the file, and deletes the hours before first.
func (h *hourly) write(w *writer, first uint32) {
	for hour, us := range h.pending {
		key := binary.BigEndian.AppendUint32(nil, hour)
		had, _ := number(w.tx.Bucket(h.bucket).Get(key)) // zero for a new hour
		w.put(h.bucket, key, numberBytes(had+us))
	}
	w.trim(h.bucket, first, 0)
}

// checkHourly returns an error if an entry of an hourly's bucket is damaged.
func checkHourly(k, v []byte) error {
	_, ok := number(v)
	return readable(nil, ok && len(k) == 4)
}
