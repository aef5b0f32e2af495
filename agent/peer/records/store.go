package records

import (
	"cmp"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/failpoint"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// MaxJobs bounds the jobs that a peer keeps in memory, which are the live ones that are not archived. Each is countersigned by the
// coordinator, so the bound guards memory and not trust.
const MaxJobs = 10_000

// Options say what a Store needs.
type Options struct {
	Path    string               // of the bbolt file; its folder exists
	Root    []byte               // the grid's root certificate, DER
	Self    jobs.AgentID         // whose journal this is; reports of its own need no receipts here
	Members func() []peer.Member // the pool as seen now
	Log     *slog.Logger
	// Reader is set where the store is a reader's working copy, made anew each time: nothing needs to survive
	// a crash, and receipts are left to the stewards that the records come from.
	Reader bool
	// GroupCommits limits how often reports are committed. Under load, Add then takes a fraction of a second longer.
	GroupCommits bool
	// Limiter slows syncs and the pulls that this store serves. Optional.
	Limiter Limiter
	// Revoked are the keys that are revoked at first; see Revoke.
	Revoked identity.Revocations
	Disk    *durable.Disk // written through; may be nil
	// Wall is the time by which it is decided what has expired; nil: time.Now.
	Wall func() time.Time
	// Clock is this machine's, as others are told it to compare it with theirs; nil: Wall.
	Clock func() time.Time
	// OnChange is called after records were added, or results were lost or recovered. It is called from the goroutine that made
	// the change, with no lock held. It may be nil.
	OnChange func(Change)
	// OnStatement is called like OnChange after statements were added. Those are the records about a job that every peer
	// keeps, such as a ruling, a cancel or a seal.
	OnStatement func()
}

// Change says what Add learned.
type Change struct {
	Job   jobs.JobID
	Scope Scope
	Fresh bool // the coordinator has just handed the job's manifest over
	// Ended is the cancel or seal that ended the job, or the digest of the list of revoked keys that did, where one did.
	Ended jobs.Digest
	// Control is the ID of a new Control or Stop record, if there is one.
	Control jobs.Digest
	// Archived is set if the job has a new tally. If the job itself is new here, its manifest and its end cause no other Change.
	Archived bool
}

// Scope is a set of records that is compared as one: what every peer knows, or the reports of a shard.
type Scope struct {
	Shard   jobs.ShardID
	Reports bool // false: the manifests, rulings, cancels and seals of all jobs
	// Unarchived leaves the archived jobs out of the manifests and statements. Peers before peer.RevisionArchive ignore it, and must
	// not be synced with it in both directions.
	Unarchived bool
}

// unarchived is the scope of the manifests and statements that are always in memory.
var unarchived = Scope{Unarchived: true}

// Job is a live job.
type Job struct {
	ID       jobs.JobID
	Manifest *manifest.Manifest
	Fresh    time.Time // when the coordinator itself handed the manifest over; zero: learned otherwise

	control         *record.Control // the newest; see Control
	operatorControl *record.Control // the newest that an operator signed
	stopped         *[]uint64       // see StoppedUnits; a pointer keeps Job comparable
}

// Store is the records of one peer.
type Store struct {
	o    Options
	log  *slog.Logger
	db   *database
	boot uint64

	senders  atomic.Int64 // calls of eachBatch in progress
	cursors  cursorCodec
	hours    hourCache
	download chan struct{} // see awaitDownloadTurn

	mu      sync.Mutex              // guards everything below
	jobs    map[jobs.JobID]*liveJob // including the archived ones that are loaded
	byAge   []*liveJob              // the jobs that are not archived, oldest first
	authors map[jobs.KeyID]author
	index   map[jobs.Digest]key
	scopes  map[Scope]*scopeIDs
	used    map[account]*room
	// usedOfJob is what is used of all shards of a job together.
	usedOfJob map[account]uint64
	ended     map[jobs.JobID]ended
	holders   holders
	revoked   identity.Revocations
	closed    bool
	cursor    Cursor // after the newest record

	loadedEntries int // see useLedger
	peakRecords   int // see shrinkMaps

	// archiveSequences has one sequence for all archived jobs of a submitter: that of their newest manifest or statement.
	archiveSequences map[jobs.KeyID]uint64
	archiveExpiry    archiveExpiry
	allJobs          allJobsCache
}

type liveJob struct {
	Job
	common     []commonRecord // rulings, cancel, seal: applied to each ledger as it is made
	statements []jobs.Digest  // IDs of all its records except the manifest and the reports
	ledgers    map[uint32]*ledger.Ledger
	fetched    map[jobs.Digest]bool // packs that the submitter has
	sealed     bool
	dead       bool
	ended      time.Time // when this process learned that it is one of these
	freed      bool      // its blobs may go
	archived   bool      // it is in memory only while it is in use
	unused     bool      // archived, and not needed since the last Trim
}

// over reports whether the job was cancelled or sealed: nothing of it runs any more.
func (j *liveJob) over() bool { return j.dead || j.sealed }

// ended is a job past its time: out of memory, still on disk.
type ended struct {
	expires time.Time
	since   time.Time // when this process saw it first
}

type commonRecord struct {
	id      jobs.Digest
	payload payload
}

type scopeIDs struct {
	ids    map[jobs.Digest]uint64 // with the sequence of each; see Cursor
	newest uint64                 // the highest sequence
	digest *jobs.Digest           // nil: must be computed again
}

// Open opens or creates the store and reads what it holds.
func Open(o Options) (*Store, error) {
	if o.Wall == nil {
		o.Wall = time.Now
	}
	if o.Clock == nil {
		o.Clock = o.Wall
	}
	cursors, err := newCursorCodec()
	if err != nil {
		return nil, err
	}
	db, err := openDB(o.Path)
	if err != nil {
		return nil, err
	}
	db.bolt.NoSync, db.groups = o.Reader, o.GroupCommits && !o.Reader
	s := &Store{
		o: o, log: o.Log.With("component", "records"), db: db, cursors: cursors, cursor: Cursor{epoch: rand.Uint64(), sequence: firstSequence},
		download: make(chan struct{}, 1), archiveSequences: map[jobs.KeyID]uint64{},
		jobs: map[jobs.JobID]*liveJob{}, authors: map[jobs.KeyID]author{},
		index: map[jobs.Digest]key{}, scopes: map[Scope]*scopeIDs{unarchived: {ids: map[jobs.Digest]uint64{}}},
		used: map[account]*room{}, usedOfJob: map[account]uint64{}, ended: map[jobs.JobID]ended{},
		holders: holders{last: map[jobs.AgentID]sighting{}}, revoked: o.Revoked,
	}
	if s.boot, err = nextBoot(db, o.Wall()); err == nil {
		failpoint.Hit("records.loading")
		var known []Record
		known, err = s.load(o.Wall())
		err = errors.Join(db.View(s.loadSeen), err, s.learn(known))
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

// Close closes the file. Twice is harmless.
func (s *Store) Close() error {
	s.mu.Lock()
	closed := s.closed
	s.closed = true
	s.mu.Unlock()
	if closed {
		return nil
	}
	return s.db.Close()
}

// Boot returns the number of this start of the peer: higher than that of any before.
func (s *Store) Boot() uint64 { return s.boot }

// NextBoot reserves a number above Boot and all earlier ones, for a peer that rejoins the pool without a restart.
func (s *Store) NextBoot() (uint64, error) { return nextBoot(s.db, s.o.Wall()) }

// DB is the peer's one bbolt file, for the small values of other rooms: each has a bucket of its own.
// Prefer UpdateBucket: transactions of DB panic or block if the file is damaged.
func (s *Store) DB() *bbolt.DB { return s.db.bolt }

// known reports whether a job is live or on disk; the caller holds the lock or is alone.
func (s *Store) known(job jobs.JobID) bool {
	_, ok := s.ended[job]
	return ok || s.jobs[job] != nil
}

// Keeps reports whether the records of a job are here, be it live or past its time.
func (s *Store) Keeps(job jobs.JobID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known(job) || s.isArchived(job)
}

// IsEmpty reports whether no job is known here: nothing came here yet, or the records were lost.
func (s *Store) IsEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.jobs)+len(s.ended) == 0 && s.archivedSince(time.Unix(0, 0)).Jobs == 0
}

func newLiveJob(id jobs.JobID, m *manifest.Manifest) *liveJob {
	return &liveJob{Job: Job{ID: id, Manifest: m}, ledgers: map[uint32]*ledger.Ledger{}, fetched: map[jobs.Digest]bool{}}
}

func compareAge(a, b *liveJob) int { return a.CompareAge(b.Job) }

// CompareAge orders jobs as the store lists them, with the oldest first.
func (j Job) CompareAge(other Job) int {
	return cmp.Or(j.Manifest.Created.Compare(other.Manifest.Created), cmp.Compare(j.Manifest.Nonce, other.Manifest.Nonce),
		jobs.Digest(j.ID).Compare(jobs.Digest(other.ID)))
}

// addJob makes a job live; the caller holds the lock or is alone.
func (s *Store) addJob(id jobs.JobID, m *manifest.Manifest) {
	job := newLiveJob(id, m)
	i, _ := slices.BinarySearchFunc(s.byAge, job, compareAge)
	s.jobs[id], s.byAge = job, slices.Insert(s.byAge, i, job)
	s.endRevoked(job)
}

// dropJobs removes the selected jobs and their records from memory; the caller holds the lock.
func (s *Store) dropJobs(selects func(*liveJob) bool) {
	before := len(s.jobs)
	maps.DeleteFunc(s.jobs, func(_ jobs.JobID, j *liveJob) bool { return selects(j) })
	if len(s.jobs) == before {
		return
	}
	s.byAge = slices.DeleteFunc(s.byAge, func(j *liveJob) bool { return s.jobs[j.ID] == nil })
	common := s.scopes[unarchived]
	for id, k := range s.index {
		if s.jobs[k.job()] == nil {
			delete(s.index, id)
			delete(common.ids, id)
		}
	}
	common.digest = nil
	maps.DeleteFunc(s.scopes, func(scope Scope, _ *scopeIDs) bool { return scope.Reports && s.jobs[scope.Shard.Job] == nil })
	maps.DeleteFunc(s.used, func(a account, _ *room) bool { return s.jobs[a.shard.Job] == nil })
	maps.DeleteFunc(s.usedOfJob, func(a account, _ uint64) bool { return s.jobs[a.shard.Job] == nil })
}

func expired(m *manifest.Manifest, now time.Time) bool { return now.After(m.Expires) }

// pastTime is expired on any clock that is right enough.
func pastTime(m *manifest.Manifest, now time.Time) bool { return expired(m, now.Add(-ledger.Skew)) }
