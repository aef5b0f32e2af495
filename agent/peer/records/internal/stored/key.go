// Package stored is the format of the records in a peer's database file: its buckets, keys and values. Every release must be able to
// read it. A record is checked against the ID in its key whenever it is read.
package stored

import (
	"encoding/binary"

	"idlegrid/jobs"
)

// The buckets of the file. Other packages add small ones of their own.
var (
	BucketRecords = []byte("records") // Key → grid.v1.Record without chains
	BucketChains  = []byte("chains")  // key ID → grid.v1.Chain
	BucketMeta    = []byte("meta")    // small values of this peer's own
	BucketNotes   = []byte("notes")   // of checkpoints of this peer's own: job, unit, sequence → grid.v1.Record
	BucketSeen    = []byte("seen")    // agent ID → when it could hold blobs last, in Unix seconds, and its class
	// Releases without an archive ignore these two, and load all jobs from BucketRecords.
	BucketTallies = []byte("tallies")       // job → the ID of its tally, and the tally as a grid.v1.Record without chains
	BucketIndex   = []byte("archive-index") // see package archive

	Buckets = [][]byte{BucketRecords, BucketChains, BucketMeta, BucketSeen, BucketNotes, BucketTallies, BucketIndex}
)

// Kind orders the records of a job on disk, so that its manifest is read first.
type Kind byte

// The kinds. Their values are stored.
const (
	KindManifest Kind = iota + 1
	KindRuling
	KindCancel
	KindSeal
	KindReport
	KindLater // of a type that the writing release did not know
	KindFetched
	KindControl
	KindStop
	// KindTally stands for a job's entry in BucketTallies. It is not used in BucketRecords.
	KindTally Kind = 0xff
)

// Key is the place of a record: job, kind, shard (big endian), ID.
type Key [32 + 1 + 4 + 32]byte

// KeyOf returns a key. The shard is zero except for reports.
func KeyOf(job jobs.JobID, k Kind, shard uint32, id jobs.Digest) Key {
	var out Key
	copy(out[:32], job[:])
	out[32] = byte(k)
	binary.BigEndian.PutUint32(out[33:37], shard)
	copy(out[37:], id[:])
	return out
}

// ManifestKey returns the key of a job's manifest.
func ManifestKey(job jobs.JobID) Key { return KeyOf(job, KindManifest, 0, jobs.Digest(job)) }

// ReportKey returns the key of a report.
func ReportKey(shard jobs.ShardID, id jobs.Digest) Key {
	return KeyOf(shard.Job, KindReport, shard.Shard, id)
}

// TallyKey returns the key of a job's current tally, whatever its ID is.
func TallyKey(job jobs.JobID) Key { return KeyOf(job, KindTally, 0, jobs.Digest{}) }

// Job returns the record's job.
func (k Key) Job() jobs.JobID { return jobs.JobID(k[:32]) }

// Kind returns the record's kind.
func (k Key) Kind() Kind { return Kind(k[32]) }

// ID returns the record's ID.
func (k Key) ID() jobs.Digest { return jobs.Digest(k[37:]) }

// Shard returns a report's shard.
func (k Key) Shard() jobs.ShardID {
	return jobs.ShardID{Job: k.Job(), Shard: binary.BigEndian.Uint32(k[33:37])}
}

// ReportPrefix returns the start of the keys of a shard's reports.
func ReportPrefix(shard jobs.ShardID) []byte {
	k := ReportKey(shard, jobs.Digest{})
	return k[:37]
}
