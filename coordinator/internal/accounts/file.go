package accounts

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"runtime/debug"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	"idlegrid/jobs/boltheader"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

// File is the name of the file in the coordinator's state folder.
const File = "accounts.db"

// aside is what a file that cannot be read has behind its name from then on, with a number where there is one already.
const aside = ".damaged"

// The buckets of the file, besides those of newDisturbanceSums. Numbers are big endian.
var (
	bucketLive     = []byte("live")     // job → grid.v1.KeptAccount
	bucketFolded   = []byte("folded")   // job → Unix seconds
	bucketRows     = []byte("rows")     // hour, submitter, runtime → grid.v1.Spend
	bucketTotals   = []byte("totals")   // submitter, runtime → grid.v1.KeptTotal
	bucketOffered  = []byte("offered")  // hour → microseconds of cores
	bucketOffline  = []byte("offline")  // hour → microseconds of cores that were asleep or off
	bucketAwake    = []byte("awake")    // hour → microseconds for which PCs were kept awake for no job
	bucketCounters = []byte("counters") // series → value
)

// Create marks the accounts of a new grid as complete, by making an empty file that New initialises. A coordinator without
// the file assumes that it lost its state, and delays its metrics until agents have returned the live jobs.
func Create(dir *os.Root) error {
	f, err := dir.OpenFile(File, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return f.Close()
}

// open opens the file. One that is damaged is put aside, and another made.
func (b *Book) open() error {
	err := b.tryOpen()
	if jobs.KindOf(err) != jobs.Corrupt {
		return err
	}
	to := b.o.Path + aside
	for n := 2; exists(to); n++ { // the first may be the only one with a year in it
		to = fmt.Sprintf("%s%s.%d", b.o.Path, aside, n)
	}
	b.log.Warn("the accounts file is damaged; starting a new one and recovering live jobs from the agents", "put_aside", to, "err", err)
	if err := os.Rename(b.o.Path, to); err != nil {
		return fmt.Errorf("put the damaged accounts aside: %w", err)
	}
	return b.tryOpen()
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// tryOpen opens and loads the file. Its error is of kind jobs.Corrupt only if there is evidence of damage.
func (b *Book) tryOpen() (err error) {
	_, statErr := os.Stat(b.o.Path)
	b.made = errors.Is(statErr, fs.ErrNotExist)
	if b.db, err = openVerified(b.o.Path, b.bucketReaders()); err != nil {
		if b.made && errors.As(err, new(*fs.PathError)) {
			_ = os.Remove(b.o.Path) // a full disk took a part of it, which the next start would find damaged
		}
		return err
	}
	if err := b.db.View(b.load); err != nil {
		return errors.Join(err, b.db.Close())
	}
	return nil
}

// openVerified opens the file, creates the missing buckets and reads all entries. bbolt panics on an inconsistent page and faults on
// a truncated file, so a panic in here counts as damage. For that reason it calls only bbolt, and leaves the decoding to load.
func openVerified(path string, parts []bucketReader) (db *bbolt.DB, err error) {
	var file *os.File
	open := func(name string, flag int, mode os.FileMode) (*os.File, error) {
		opened, err := os.OpenFile(name, flag, mode)
		file = cmp.Or(file, opened) // bbolt also calls this to copy the database.
		return opened, err
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil { // db.Close could block, because bbolt may still hold a lock.
			db, err = nil, errors.Join(jobs.Errorf(jobs.Corrupt, "%s: %v", path, p), file.Close())
		}
	}()
	db, err = bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Second, FreelistType: bbolt.FreelistMapType, OpenFile: open})
	if err != nil {
		return nil, openError(path, err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, part := range parts {
			bucket, err := tx.CreateBucketIfNotExists(part.bucket)
			if err != nil {
				return err
			}
			if err := bucket.ForEach(touchEntry); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// touchEntry reads every byte of an entry, which faults if it lies beyond the end of the file.
func touchEntry(k, v []byte) error {
	crc32.Update(crc32.ChecksumIEEE(k), crc32.IEEETable, v)
	return nil
}

// openError classifies an error of bbolt.Open.
func openError(path string, err error) error {
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return jobs.Errorf(jobs.Exists, "%s is in use by another process", path)
	case boltheader.IsDamaged(err):
		return jobs.Errorf(jobs.Corrupt, "%s: %w", path, err)
	}
	return fmt.Errorf("open the accounts: %w", err)
}

// load reads the file into memory, but the rows, of which it sees whether they can be read.
func (b *Book) load(tx *bbolt.Tx) error {
	b.kept = kept{
		jobs: map[jobs.JobID]*job{}, folded: map[jobs.JobID]time.Time{}, totals: map[whose]total{}, counters: map[series]uint64{},
	}
	for _, part := range b.bucketReaders() {
		err := tx.Bucket(part.bucket).ForEach(func(k, v []byte) error {
			if err := part.read(k, v); err != nil {
				return jobs.Errorf(jobs.Corrupt, "%s: %s %x: %w", b.o.Path, part.bucket, k, err)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// bucketReader checks and loads the entries of one bucket.
type bucketReader struct {
	bucket []byte
	read   func(k, v []byte) error
}

// bucketReaders lists all buckets of the file.
func (b *Book) bucketReaders() []bucketReader {
	readers := []bucketReader{
		{bucketLive, b.loadJob},
		{bucketFolded, func(k, v []byte) error {
			id, err := jobs.JobIDFromBytes(k)
			at, ok := number(v)
			b.folded[id] = time.Unix(int64(at), 0)
			return readable(err, ok)
		}},
		{bucketRows, func(k, v []byte) error {
			_, _, ok := splitRow(k)
			_, err := spendOf(v)
			b.rows++
			return readable(err, ok)
		}},
		{bucketTotals, func(k, v []byte) error {
			var p gridv1.KeptTotal
			err := proto.Unmarshal(v, &p)
			w, ok := splitWhose(k)
			b.totals[w] = total{p.GetOwner(), steward.SpendFromProto(p.GetSpend())}
			return readable(err, ok)
		}},
		{bucketCounters, func(k, v []byte) error {
			n, ok := number(v)
			b.counters[series(k)] = n
			return readable(nil, ok)
		}},
	}
	for _, h := range b.hourlies() {
		readers = append(readers, bucketReader{h.bucket, checkHourly})
	}
	return readers
}

var errUnreadable = errors.New("unrecognised entry")

func readable(err error, ok bool) error {
	if err == nil && !ok {
		err = errUnreadable
	}
	return err
}

func (b *Book) loadJob(k, v []byte) error {
	var p gridv1.KeptAccount
	if err := proto.Unmarshal(v, &p); err != nil {
		return err
	}
	id, err := jobs.JobIDFromBytes(k)
	if err != nil {
		return err
	}
	submitter, err := jobs.KeyIDFromBytes(p.GetSubmitter())
	if err != nil {
		return err
	}
	account, err := steward.AccountFromProto(p.GetAccount())
	if err != nil {
		return err
	}
	b.jobs[id] = &job{
		whose: whose{submitter, p.GetRuntime()}, owner: p.GetOwner(), expires: time.Unix(p.GetExpires(), 0), account: account,
	}
	return nil
}

func (j *job) encode() ([]byte, error) {
	return proto.Marshal(&gridv1.KeptAccount{
		Submitter: j.submitter[:], Owner: j.owner, Runtime: j.runtime, Expires: j.expires.Unix(), Account: steward.AccountToProto(j.account),
	})
}

func spendOf(v []byte) (ledger.Spend, error) {
	var p gridv1.Spend
	err := proto.Unmarshal(v, &p)
	return steward.SpendFromProto(&p), err
}

func rowKey(hour uint32, w whose) []byte {
	return append(binary.BigEndian.AppendUint32(nil, hour), w.key()...)
}

func splitRow(k []byte) (hour uint32, w whose, ok bool) {
	if len(k) < 4 {
		return 0, w, false
	}
	w, ok = splitWhose(k[4:])
	return binary.BigEndian.Uint32(k), w, ok
}

func (w whose) key() []byte { return append(w.submitter[:], w.runtime...) }

func splitWhose(k []byte) (w whose, ok bool) {
	if len(k) < len(w.submitter) {
		return w, false
	}
	n := copy(w.submitter[:], k)
	w.runtime = string(k[n:])
	return w, true
}

func number(v []byte) (n uint64, ok bool) {
	if len(v) != 8 {
		return 0, false
	}
	return binary.BigEndian.Uint64(v), true
}

func numberBytes(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }
