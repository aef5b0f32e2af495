package records

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/failpoint"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/agent/peer/records/internal/dbfile"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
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
	Shard jobs.ShardID
	// Reports is false for the manifests, rulings, cancels and seals. A sync compares only those of the jobs that are not archived.
	Reports bool
}

// Store is the records of one peer. It verifies records and joins its parts, each of which has its own lock.
type Store struct {
	o    Options
	log  *slog.Logger
	boot uint64

	db         *dbfile.DB
	archive    *archive.Archive
	unarchived *unarchivedJobs
	loaded     *archiveCache
	authors    *authors
	holders    holders
	clock      clockReadings

	senders  atomic.Int64 // calls of eachBatch in progress
	cursors  cursorCodec
	download chan struct{} // see awaitDownloadTurn
	closed   atomic.Bool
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
	s := &Store{o: o, log: o.Log.With("component", "records"), cursors: cursors, download: make(chan struct{}, 1)}
	if s.db, err = dbfile.Open(dbfile.Options{Path: o.Path, Buckets: stored.Buckets, NoSync: o.Reader, Log: s.log}); err != nil {
		return nil, err
	}
	if err := s.openParts(); err != nil {
		return nil, errors.Join(err, s.db.Close())
	}
	return s, nil
}

func (s *Store) openParts() (err error) {
	if s.boot, err = s.NextBoot(); err != nil {
		return err
	}
	failpoint.Hit("records.loading")
	if s.authors, err = loadAuthors(s.db, s.o.Root); err != nil {
		return err
	}
	if err := s.db.View(s.loadSeen); err != nil {
		return err
	}
	if err := s.db.View(s.clock.load); err != nil {
		return err
	}
	if s.archive, err = archive.Open(s.db, s.o.Self, s.o.Wall); err != nil {
		return err
	}
	newSet := func() *jobSet { return newJobSet(s.db, s.authors, s.o.Self, s.o.Revoked, s.log) }
	s.unarchived, s.loaded = newUnarchivedJobs(newSet()), &archiveCache{newSet()}
	ids, err := stored.View(s.db, (*stored.Tx).UnarchivedJobs)
	if err != nil {
		return err
	}
	return s.load(ids, s.o.Wall())
}

// Close closes the file. Twice is harmless.
func (s *Store) Close() error {
	if s.closed.Swap(true) {
		return nil
	}
	return s.db.Close()
}

// Boot returns the number of this start of the peer: higher than that of any before.
func (s *Store) Boot() uint64 { return s.boot }
