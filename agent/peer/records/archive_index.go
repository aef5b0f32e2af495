package records

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// The first byte of a key in bucketIndex selects one of these indexes. Numbers are big-endian, and times are in Unix seconds.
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

// entries decodes a range of byExpiry or byAge.
func (a *archiveTx) entries(stored iter.Seq2[[]byte, []byte]) iter.Seq[indexEntry] {
	return func(yield func(indexEntry) bool) {
		for k, v := range stored {
			if len(v) < indexEntryLength {
				a.checkDecoded(fmt.Errorf("index entry %x has only %d bytes", k, len(v)))
				return
			}
			a.countMapped(len(v))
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

// expiringAfter iterates in the order of expiry and ID, starting after a job.
func (a *archiveTx) expiringAfter(expires int64, job jobs.JobID) iter.Seq[indexEntry] {
	return a.entries(ascend(a.index, []byte{byExpiry}, append(expiryKey(expires, job), 0)))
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

func nameHash(name string) uint64 { return checksumOf(jobs.DigestOf([]byte(name))) }

func checksumOf(id jobs.Digest) uint64 { return binary.BigEndian.Uint64(id[:]) }

// indexRows returns the keys and values that index an archived job, except those in byMismatch.
func (a *archiveTx) indexRows(job jobs.JobID, m *manifest.Manifest) map[string][]byte {
	tally, err := a.store.readTallyRecord(a.tallies, job)
	if !a.check(err) {
		return nil
	}
	e := indexEntry{submitter: m.Submitter, expires: m.Expires.Unix(), lifetime: m.Expires.Sub(m.Created), nameHash: nameHash(m.Name), units: m.Units}
	e.checksum = checksumOf(jobs.Digest(job)) ^ checksumOf(tally.Envelope.ID())
	rows, kinds := map[string][]byte{}, map[kind]bool{}
	for _, k := range a.commonKeys(job)[1:] {
		if row := string(statementKey(k.id())); rows[row] == nil { // A record that an older release did not know is stored twice.
			rows[row], kinds[k.kind()] = k[:33], true
			e.checksum ^= checksumOf(k.id())
		}
	}
	e.sealed = kinds[kindSeal] && !kinds[kindCancel]
	age := append(appendNumbers(nil, uint64(m.Created.Unix()), m.Nonce), job[:]...)
	rows[string(expiryKey(e.expires, job))] = e.encode()
	rows[string(append([]byte{byAge}, age...))] = e.encode()
	rows[string(slices.Concat(appendNumbers(namePrefix(nameChecksum(m.Name)), e.nameHash), m.Submitter[:], age))] = appendNumbers(nil, uint64(e.expires))
	if m.Rerun != nil {
		rows[string(append(familyPrefix(m.Rerun.Of), job[:]...))] = []byte{}
	}
	return rows
}

// indexJob brings the indexes up to date with an archived job's manifest, statements and tally.
func (a *archiveTx) indexJob(job jobs.JobID) {
	if m := a.manifest(job); m != nil {
		for k, v := range a.indexRows(job, m) {
			a.check(a.index.Put([]byte(k), v))
			a.countMapped(lookupBytes)
		}
		a.changedHours = append(a.changedHours, record.HourOf(m.Expires))
	}
}

// recordsChanged updates the indexes after records were written or erased.
func (a *archiveTx) recordsChanged(keys []key) error {
	indexed := map[jobs.JobID]bool{}
	for _, k := range keys {
		switch {
		case !a.isArchived(k.job()):
		case k.kind() == kindReport:
			a.check(a.index.Put(mismatchKey(k.shard()), []byte{}))
		case !indexed[k.job()]:
			indexed[k.job()] = true
			a.indexJob(k.job())
		}
	}
	return a.err
}

// deleteJobs deletes jobs, archived or not, with their rows in the indexes.
func (a *archiveTx) deleteJobs(list []jobs.JobID) error {
	lacksManifest := false
	for _, job := range list {
		if m := a.manifest(job); m != nil {
			for k := range a.indexRows(job, m) {
				a.check(a.index.Delete([]byte(k)))
			}
			a.changedHours = append(a.changedHours, record.HourOf(m.Expires))
		} else if a.isArchived(job) {
			lacksManifest = true
		}
		a.check(cmp.Or(a.tallies.Delete(job[:]), deletePrefix(a.index, mismatchPrefix(job)), deletePrefix(a.records, job[:])))
	}
	if lacksManifest {
		return a.deleteRowsOf(setOf(list))
	}
	return a.err
}

// deleteRowsOf searches all indexes for jobs whose records an older release has deleted.
func (a *archiveTx) deleteRowsOf(gone map[jobs.JobID]bool) error {
	var keys [][]byte
	err := a.index.ForEach(func(k, v []byte) error {
		a.countMapped(len(v))
		if gone[jobAtEnd(k)] || k[0] == byStatement && gone[jobs.JobID(v[:32])] {
			keys = append(keys, bytes.Clone(k))
		}
		return nil
	})
	return cmp.Or(err, deleteKeys(a.index, keys))
}
