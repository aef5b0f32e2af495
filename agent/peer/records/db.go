package records

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// kind orders the records of a job on disk: its manifest is read before whatever needs it.
type kind byte

const (
	kindManifest kind = iota + 1
	kindRuling
	kindCancel
	kindSeal
	kindReport
	kindLater // of a type that this version does not know
	kindFetched
	kindControl
	kindStop
	// kindTally stands for a job's tally in a list of keys to send. It is not used in bucketRecords.
	kindTally kind = 0xff
)

// The buckets of the bbolt file.
var (
	bucketRecords = []byte("records") // key → grid.v1.Record without chains
	bucketChains  = []byte("chains")  // key ID → grid.v1.Chain
	bucketMeta    = []byte("meta")    // small values of this peer's own
	bucketNotes   = []byte("notes")   // of checkpoints of this peer's own: job, unit, sequence → grid.v1.Record
	bucketSeen    = []byte("seen")    // agent ID → when it could hold blobs last, in Unix seconds, and its class
	// Releases without an archive ignore these two, and load all jobs from bucketRecords.
	bucketTallies = []byte("tallies")       // job → the ID of its tally, and the tally as a grid.v1.Record without chains
	bucketIndex   = []byte("archive-index") // see archive_index.go
)

// key is where a record lies: job, kind, shard (big endian), ID.
type key [32 + 1 + 4 + 32]byte

func keyOf(job jobs.JobID, k kind, shard uint32, id jobs.Digest) key {
	var out key
	copy(out[:32], job[:])
	out[32] = byte(k)
	binary.BigEndian.PutUint32(out[33:37], shard)
	copy(out[37:], id[:])
	return out
}

func (k key) job() jobs.JobID { return jobs.JobID(k[:32]) }
func (k key) kind() kind      { return kind(k[32]) }
func (k key) id() jobs.Digest { return jobs.Digest(k[37:]) }

func (k key) shard() jobs.ShardID {
	return jobs.ShardID{Job: k.job(), Shard: binary.BigEndian.Uint32(k[33:37])}
}

// reportPrefix is the start of the keys of a shard's reports.
func reportPrefix(shard jobs.ShardID) []byte {
	k := keyOf(shard.Job, kindReport, shard.Shard, jobs.Digest{})
	return k[:37]
}

func createBuckets(tx *bbolt.Tx) error {
	for _, name := range [][]byte{bucketRecords, bucketChains, bucketMeta, bucketSeen, bucketNotes, bucketTallies, bucketIndex} {
		if _, err := tx.CreateBucketIfNotExists(name); err != nil {
			return err
		}
	}
	return nil
}

// syncName makes the name of a file last. bbolt syncs only what is in its file.
func syncName(path string) error {
	dir, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(durable.SyncFolder(dir, "."), dir.Close())
}

// InUse reports whether a process has the bbolt file at path open. Without a file nobody has.
func InUse(path string) (bool, error) {
	release, inUse, err := Hold(path)
	if inUse || err != nil {
		return inUse, err
	}
	return false, release()
}

// Hold keeps every process from opening the bbolt file at path until release is called, unless one has it open
// already. Without a file, and with a damaged one, there is nothing to hold.
func Hold(path string) (release func() error, inUse bool, err error) {
	nothing := func() error { return nil }
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Millisecond})
	switch {
	case err == nil:
		return db.Close, false, nil
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, true, nil
	case errors.Is(err, fs.ErrNotExist), !isSystemError(err):
		return nothing, false, nil // no file, or one that is damaged, which the lock did not keep from being read
	case isEmpty(path):
		return nothing, false, nil // made, and killed at once: bbolt, which has the lock here, would write its first pages
	}
	return nil, false, fmt.Errorf("open records %s: %w", path, err)
}

func isEmpty(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() == 0
}

// nextBoot counts the starts of this peer, each higher than the one before. It makes member names and report
// counters new after each start. It is the time in seconds where that is more than one higher than the last, so
// that a peer whose folder was lost, or put back from a backup, counts on from where it was. Seconds fit into the
// upper half of a report counter until 2106.
func nextBoot(db *database, now time.Time) (uint64, error) {
	var boot uint64
	err := db.Update(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketMeta)
		if old := b.Get([]byte("boot")); len(old) == 8 {
			boot = binary.BigEndian.Uint64(old)
		}
		boot = max(boot+1, uint64(max(0, now.Unix())))
		return b.Put([]byte("boot"), binary.BigEndian.AppendUint64(nil, boot))
	})
	if err != nil {
		return 0, fmt.Errorf("count starts: %w", err)
	}
	return boot, nil
}

// write stores records and chains in one transaction that it may share with other callers.
func (s *Store) write(accepted []accepted) error {
	commit := s.db.Batch
	if s.mayWait(accepted) {
		commit = s.db.Grouped
	}
	return s.updateArchive(commit, func(tx *archiveTx) error {
		keys := make([]key, len(accepted))
		for i, a := range accepted {
			keys[i] = a.key
			if err := s.put(tx.records, a.key[:], nil, a); err != nil {
				return err
			}
		}
		return tx.recordsChanged(keys)
	})
}

// put writes a record into a bucket behind an optional header, and the new chains of its signers.
func (s *Store) put(b *bbolt.Bucket, k, header []byte, a accepted) error {
	value, err := proto.Marshal(recordToProto(a.Record, nil))
	if err != nil {
		return err
	}
	for id, chain := range a.newChains {
		if err := putChain(b.Tx().Bucket(bucketChains), id, chain); err != nil {
			return err
		}
	}
	return cmp.Or(b.Put(k, slices.Concat(header, value)), s.db.countMapped(b.Tx(), len(value)))
}

func putChain(chains *bbolt.Bucket, id jobs.KeyID, chain [][]byte) error {
	value, err := proto.Marshal(&gridv1.Chain{Certificates: chain})
	if err != nil {
		return err
	}
	return chains.Put(id[:], value)
}

// KeepAuthor keeps the certificate chain of a key that has signed nothing yet. Of a key that is known it changes nothing.
func (s *Store) KeepAuthor(chain [][]byte) error {
	who, err := s.verifyChain(chain)
	if err != nil {
		return err
	}
	if _, known := s.author(who.ID); known {
		return nil
	}
	err = s.update(s.db.Update, func(tx *bbolt.Tx) error { return putChain(tx.Bucket(bucketChains), who.ID, chain) })
	if err != nil {
		return fmt.Errorf("write a certificate chain: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.authors[who.ID]; !known {
		s.authors[who.ID] = who
	}
	return nil
}

// update runs a transaction that writes.
func (s *Store) update(run func(func(*bbolt.Tx) error) error, change func(*bbolt.Tx) error) error {
	return s.o.Disk.Do(func() error {
		err := run(change)
		if errors.Is(err, bolterrors.ErrDatabaseNotOpen) {
			err = fmt.Errorf("%w: %w", fs.ErrClosed, err)
		}
		return err
	})
}

// Probe writes something that means nothing, and returns after it is on disk.
func (s *Store) Probe() error {
	return s.db.Update(func(tx *bbolt.Tx) error {
		return tx.Bucket(bucketMeta).Put([]byte("probe"), binary.BigEndian.AppendUint64(nil, rand.Uint64()))
	})
}

// read returns the stored record at k.
func (s *Store) read(k key) (Record, error) {
	var r Record
	err := s.db.View(func(tx *bbolt.Tx) error {
		var err error
		if k.kind() == kindTally {
			r, err = s.readTallyRecord(tx.Bucket(bucketTallies), k.job())
		} else {
			r, err = s.readIn(tx.Bucket(bucketRecords), k)
		}
		return err
	})
	return r, err
}

// readIn reads a record, and checks it against the ID in its key.
func (s *Store) readIn(records *bbolt.Bucket, k key) (Record, error) {
	value := records.Get(k[:])
	r, err := decodeEntry(k[:], value)
	err = cmp.Or(err, s.db.countMapped(records.Tx(), len(value)))
	if jobs.KindOf(err) == jobs.NotFound {
		err = cmp.Or(checkNeighbours(records, k), err)
	}
	if jobs.KindOf(err) == jobs.Corrupt {
		return Record{}, s.db.markDamaged(err)
	}
	return r, err
}

// checkNeighbours tells a record that was just deleted from one whose key was overwritten: the search for it then ends beside
// a damaged entry.
func checkNeighbours(records *bbolt.Bucket, k key) error {
	c := records.Cursor()
	seek := func() ([]byte, []byte) { return c.Seek(k[:]) }
	for _, move := range []func() ([]byte, []byte){seek, c.Prev} {
		if near, value := move(); near != nil {
			if _, err := decodeEntry(near, value); err != nil {
				return jobs.Errorf(jobs.Corrupt, "the entry beside record %x: %w", k[37:], err)
			}
		}
	}
	return nil
}

func decodeEntry(k, value []byte) (Record, error) {
	r, err := decodeStored(value)
	if err != nil {
		return Record{}, err
	}
	if id := r.Envelope.ID(); !bytes.HasSuffix(k, id[:]) {
		return Record{}, jobs.Errorf(jobs.Corrupt, "record %x has changed", k)
	}
	return r, nil
}

func decodeStored(value []byte) (Record, error) {
	if value == nil {
		return Record{}, jobs.Errorf(jobs.NotFound, "record is not on disk")
	}
	var p gridv1.Record
	if err := proto.Unmarshal(value, &p); err != nil {
		return Record{}, jobs.Errorf(jobs.Corrupt, "read a stored record: %w", err)
	}
	o, err := offerFromProto(&p)
	if err != nil {
		return Record{}, jobs.Errorf(jobs.Corrupt, "read a stored record: %w", err)
	}
	return o.Record, nil
}

// jobsPerCommit bounds the jobs that one transaction archives or deletes, because it holds all their pages in memory.
const jobsPerCommit = 25

// forget removes the records of jobs from disk.
func (s *Store) forget(list ...jobs.JobID) error {
	for part := range slices.Chunk(list, jobsPerCommit) {
		if err := s.updateArchive(s.db.Update, func(a *archiveTx) error { return a.deleteJobs(part) }); err != nil {
			return err
		}
	}
	return nil
}

// erase removes records from disk.
func (s *Store) erase(keys []key) error {
	if len(keys) == 0 {
		return nil
	}
	return s.updateArchive(s.db.Batch, func(a *archiveTx) error {
		for _, k := range keys {
			if err := cmp.Or(a.records.Delete(k[:]), a.index.Delete(statementKey(k.id()))); err != nil {
				return err
			}
		}
		return a.recordsChanged(keys)
	})
}

// withPrefix iterates over the entries of a bucket whose keys have a prefix.
func withPrefix(b *bbolt.Bucket, prefix []byte) iter.Seq2[[]byte, []byte] {
	return ascend(b, prefix, prefix)
}

// ascend is withPrefix from the first key that is not lower than start.
func ascend(b *bbolt.Bucket, prefix, start []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		c := b.Cursor()
		for k, v := c.Seek(start); bytes.HasPrefix(k, prefix) && yield(k, v); {
			k, v = c.Next()
		}
	}
}

// descend is withPrefix in reverse order.
func descend(b *bbolt.Bucket, prefix []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		c := b.Cursor()
		last := c.Prev
		if k, _ := c.Seek(pastPrefix(prefix)); k == nil {
			last = c.Last
		}
		for k, v := last(); bytes.HasPrefix(k, prefix) && yield(k, v); {
			k, v = c.Prev()
		}
	}
}

// pastPrefix returns a key between those with a prefix and all higher ones.
func pastPrefix(prefix []byte) []byte {
	return slices.Concat(prefix, bytes.Repeat([]byte{0xff}, len(key{})))
}

func deletePrefix(b *bbolt.Bucket, prefix []byte) error {
	var keys [][]byte // Deleting under a moving cursor skips keys.
	for k := range withPrefix(b, prefix) {
		keys = append(keys, bytes.Clone(k))
	}
	return deleteKeys(b, keys)
}

func deleteKeys(b *bbolt.Bucket, keys [][]byte) error {
	for _, k := range keys {
		if err := b.Delete(k); err != nil {
			return err
		}
	}
	return nil
}
