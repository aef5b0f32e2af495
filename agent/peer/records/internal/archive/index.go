package archive

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
	"slices"
	"time"

	"idlegrid/agent/peer/records/internal/dbfile"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// The first byte of a key in stored.BucketIndex selects one of these indexes. Numbers are big-endian, and times are in Unix seconds.
const (
	byExpiry    = 'e' // expiry, job → indexEntry
	byAge       = 'a' // creation, nonce, job → indexEntry
	byName      = 'n' // name's checksum, name's hash, submitter, creation, nonce, job → expiry
	byFamily    = 'f' // the job that is rerun, job → nothing
	byStatement = 's' // statement's ID → job, kind
	byMismatch  = 'm' // job, shard → nothing; see Mismatches
)

// indexEntry has the facts about an archived job that scans need.
type indexEntry struct {
	job       jobs.JobID // the end of the key
	submitter jobs.KeyID
	expires   int64
	lifetime  time.Duration
	nameHash  uint64
	units     uint64
	checksum  uint64 // see gridv1.ArchivedJob
	sealed    bool   // and not cancelled
}

const indexEntryLength = 32 + 5*8 + 1

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

func (e indexEntry) encode() []byte {
	value := append(appendNumbers(e.submitter[:], uint64(e.expires), e.nameHash, e.units, e.checksum, uint64(e.lifetime)), 0)
	if e.sealed {
		value[indexEntryLength-1] = 1
	}
	return value
}

func jobAtEnd(k []byte) jobs.JobID { return jobs.JobID(k[len(k)-len(jobs.JobID{}):]) }

// rowLengths has the length of each index's keys, and the least length of its values.
var rowLengths = [256]struct{ key, value int }{
	byExpiry:    {1 + 8 + 32, indexEntryLength},
	byAge:       {1 + 16 + 32, indexEntryLength},
	byName:      {nameGroupLength + 16 + 32, 8},
	byFamily:    {1 + 32 + 32, 0},
	byStatement: {1 + 32, 32 + 1},
	byMismatch:  {1 + 32 + 4, 0},
}

// checkRow reports whether a row has the lengths of its index. Otherwise the file is damaged.
func (t *tx) checkRow(k, v []byte) bool {
	if want := rowLengths[k[0]]; len(k) != want.key || len(v) < want.value {
		t.check(t.DB.MarkDamaged(fmt.Errorf("a row of index %q has a key of %d bytes and a value of %d", k[0], len(k), len(v))))
	}
	t.countMapped(len(v))
	return t.err == nil
}

// rows checks a range of one index.
func (t *tx) rows(unchecked iter.Seq2[[]byte, []byte]) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		unchecked(func(k, v []byte) bool { return t.checkRow(k, v) && yield(k, v) })
	}
}

// entries decodes a range of byExpiry or byAge.
func (t *tx) entries(unchecked iter.Seq2[[]byte, []byte]) iter.Seq[indexEntry] {
	return func(yield func(indexEntry) bool) {
		for k, v := range t.rows(unchecked) {
			number := func(i int) uint64 { return binary.BigEndian.Uint64(v[32+8*i:]) }
			if !yield(indexEntry{
				job: jobAtEnd(k), submitter: jobs.KeyID(v[:32]), expires: int64(number(0)), nameHash: number(1), units: number(2),
				checksum: number(3), lifetime: time.Duration(number(4)), sealed: v[indexEntryLength-1] == 1,
			}) {
				return
			}
		}
	}
}

// expiringAfter iterates in the order of expiry and ID, starting after a job. It checks both, because a scan that continues from a
// damaged expiry might never end.
func (t *tx) expiringAfter(expires int64, job jobs.JobID) iter.Seq[indexEntry] {
	start := append(expiryKey(expires, job), 0)
	return t.entries(func(yield func(k, v []byte) bool) {
		for k, v := range stored.Ascend(t.index, []byte{byExpiry}, start) {
			if bytes.Compare(k, start) < 0 || len(v) < indexEntryLength || !bytes.HasPrefix(k[1:], v[32:32+8]) {
				t.check(t.DB.MarkDamaged(errors.New("a row of the expiry index has changed")))
			}
			if !yield(k, v) {
				return
			}
		}
	})
}

func expiryKey(expires int64, job jobs.JobID) []byte {
	return append(appendNumbers([]byte{byExpiry}, uint64(max(0, expires))), job[:]...)
}

func statementKey(id jobs.Digest) []byte { return append([]byte{byStatement}, id[:]...) }

func familyPrefix(of jobs.JobID) []byte { return append([]byte{byFamily}, of[:]...) }

func namePrefix(checksum uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{byName}, checksum)
}

// nameGroupLength is the length of the prefix in byName that one submitter's jobs of one name share.
const nameGroupLength = 1 + 4 + 8 + 32

// NameChecksum returns the checksum by which a gridv1.JobFilter selects a name.
func NameChecksum(name string) uint32 { return crc32.ChecksumIEEE([]byte(name)) }

func nameHash(name string) uint64 { return checksumOf(jobs.DigestOf([]byte(name))) }

func checksumOf(id jobs.Digest) uint64 { return binary.BigEndian.Uint64(id[:]) }

// indexRows returns the keys and values that index an archived job, except those in byMismatch.
func (t *tx) indexRows(job jobs.JobID, m *manifest.Manifest) map[string][]byte {
	tally, keys := t.get(stored.TallyKey(job)), t.commonKeys(job)
	if t.err != nil {
		return nil
	}
	e := indexEntry{submitter: m.Submitter, expires: m.Expires.Unix(), lifetime: m.Expires.Sub(m.Created), nameHash: nameHash(m.Name), units: m.Units}
	e.checksum = checksumOf(jobs.Digest(job)) ^ checksumOf(tally.Envelope.ID())
	rows, kinds := map[string][]byte{}, map[stored.Kind]bool{}
	for _, k := range keys[1:] {
		if row := string(statementKey(k.ID())); rows[row] == nil { // A record that an older release did not know is stored twice.
			rows[row], kinds[k.Kind()] = k[:33], true
			e.checksum ^= checksumOf(k.ID())
		}
	}
	e.sealed = kinds[stored.KindSeal] && !kinds[stored.KindCancel]
	age := append(appendNumbers(nil, uint64(m.Created.Unix()), m.Nonce), job[:]...)
	rows[string(expiryKey(e.expires, job))] = e.encode()
	rows[string(append([]byte{byAge}, age...))] = e.encode()
	rows[string(slices.Concat(appendNumbers(namePrefix(NameChecksum(m.Name)), e.nameHash), m.Submitter[:], age))] = appendNumbers(nil, uint64(e.expires))
	if m.Rerun != nil {
		rows[string(append(familyPrefix(m.Rerun.Of), job[:]...))] = []byte{}
	}
	return rows
}

// indexJob brings the indexes up to date with an archived job's manifest, statements and tally.
func (t *tx) indexJob(job jobs.JobID) {
	if m := t.manifest(job); m != nil {
		for k, v := range t.indexRows(job, m) {
			t.check(t.index.Put([]byte(k), v))
			t.countMapped(dbfile.LookupBytes)
		}
		t.invalidateHour(m.Expires)
	}
}

// RecordsChanged updates the indexes after records were written or deleted. It returns those of their jobs that are archived.
func (a *Archive) RecordsChanged(file *stored.Tx, keys []stored.Key) (archived map[jobs.JobID]bool, err error) {
	archived = map[jobs.JobID]bool{}
	return archived, a.within(file, func(t *tx) {
		outdated := map[jobs.JobID]bool{}
		for _, k := range keys {
			if !t.IsArchived(k.Job()) {
				continue
			}
			archived[k.Job()] = true
			if k.Kind() == stored.KindReport {
				t.check(t.index.Put(mismatchKey(k.Shard()), []byte{}))
			} else {
				t.check(t.index.Delete(statementKey(k.ID()))) // indexJob restores the row if the record exists.
				outdated[k.Job()] = true
			}
		}
		for job := range outdated {
			t.indexJob(job)
		}
	})
}

// DeleteJobs deletes jobs, archived or not, with their records, tallies and rows in the indexes.
func (a *Archive) DeleteJobs(file *stored.Tx, list []jobs.JobID) error {
	return a.within(file, func(t *tx) {
		withoutManifest := map[jobs.JobID]bool{}
		for _, job := range list {
			if m := t.manifest(job); m != nil {
				for k := range t.indexRows(job, m) {
					t.check(t.index.Delete([]byte(k)))
				}
				t.invalidateHour(m.Expires)
			} else if t.IsArchived(job) {
				withoutManifest[job] = true
			}
			t.check(cmp.Or(t.Tallies.Delete(job[:]), stored.DeletePrefix(t.index, mismatchPrefix(job)), stored.DeletePrefix(t.Records, job[:])))
		}
		if len(withoutManifest) > 0 {
			t.deleteRowsOf(withoutManifest)
		}
	})
}

// deleteRowsOf searches the indexes for jobs whose records an older release has deleted.
func (t *tx) deleteRowsOf(gone map[jobs.JobID]bool) {
	var keys [][]byte
	for _, index := range []byte{byExpiry, byAge, byName, byFamily, byStatement} {
		for k, v := range t.rows(stored.WithPrefix(t.index, []byte{index})) {
			if gone[jobAtEnd(k)] || index == byStatement && gone[jobs.JobID(v[:32])] {
				keys = append(keys, bytes.Clone(k))
			}
		}
	}
	t.check(stored.DeleteKeys(t.index, keys))
}
