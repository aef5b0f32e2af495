package records_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer/records"
)

// TestZeroedSectors zeroes each sector of a file, before it is opened and while it is open. The store either reports the damage
// or has lost nothing, and it can always be closed.
func TestZeroedSectors(t *testing.T) {
	const sector, tokens = 512, 12
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	w := newWorld(t)
	o, j := w.options(), w.job()
	o.Reader = true // no fsync
	report := j.offered(j.report())
	bucket, token := []byte("tokens"), func(i int) []byte { return fmt.Appendf(nil, "%032d", i) }
	fill := func() *records.Store {
		o.Path = filepath.Join(t.TempDir(), "records.db")
		s := w.open(o)
		w.add(s, j.offer, report)
		for i := range tokens {
			must(s.UpdateBucket(bucket, func(b *bbolt.Bucket) error { return b.Put(token(i), []byte("used")) }))
		}
		return s
	}
	use := func(s *records.Store) error {
		_, err := s.Get(report.Envelope.ID())
		return errors.Join(err, s.UpdateBucket(bucket, func(b *bbolt.Bucket) error {
			for i := range tokens {
				if b.Get(token(i)) == nil {
					return fmt.Errorf("token %d is forgotten", i)
				}
			}
			return nil
		}))
	}
	fill()
	whole, err := os.ReadFile(o.Path)
	must(err)
	for _, running := range []bool{false, true} {
		found := 0
		for at := 0; at < len(bytes.TrimRight(whole, "\x00")); at += sector {
			s := fill()
			file, err := os.OpenFile(o.Path, os.O_WRONLY, 0)
			must(err)
			_, err = file.WriteAt(make([]byte, sector), int64(at))
			must(errors.Join(err, file.Close()))
			if !running {
				must(s.Close())
				s, err = records.Open(o)
			}
			if err == nil {
				err = use(s)
				must(s.Close())
			}
			if errors.Is(err, records.ErrDamaged) {
				found++
			} else if err != nil {
				t.Errorf("byte %d, running %v: %v", at, running, err)
			}
		}
		if found < 5 {
			t.Errorf("running %v: only %d sectors mattered", running, found)
		}
	}
}

func TestTrimUnloadsIdleLedgers(t *testing.T) {
	w := newWorld(t)
	s, j := w.store(), w.job()
	w.add(s, j.offer, j.offered(j.report()), j.seal())
	want := j.units(s, 0)
	for i, unloads := range []bool{false, true, false} {
		if entries, err := s.Trim(); err != nil || unloads != (entries > 0) {
			t.Errorf("call %d freed %d entries: %v", i, entries, err)
		}
	}
	if got := j.units(s, 0); !reflect.DeepEqual(got, want) {
		t.Errorf("after loading: %v, expected %v", got, want)
	}
}
