package replica

import (
	"context"
	"sync"
	"time"

	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
)

// maintainEvery is the period of each of the Janitor's duties.
const maintainEvery = time.Minute

// LocalStore is the part of the local blob store that only the Janitor uses. *blobs.Dir implements it.
type LocalStore interface {
	Entry(d jobs.Digest) (blobs.Entry, bool)
	Usage() blobs.Usage
	Room() int64
	SetDisk(bytes, own int64)
	Unpinned(job jobs.JobID, d jobs.Digest) bool
	Unverified(since time.Time) []jobs.Blob
	Scrub(ctx context.Context, d jobs.Digest) error
	Doubt(d jobs.Digest) (settled func())
	Drop(match func(jobs.Digest, blobs.Claim) bool) error
}

// JanitorOptions are the dependencies of a Janitor. All but Free are required.
type JanitorOptions struct {
	Replicator
	Store         LocalStore
	IsCoordinator bool
	Busy          func() []jobs.JobID           // see Situation
	DiskError     func() error                  // why the state folder cannot be written
	ConfirmedTime func(now time.Time) time.Time // see records.Store.ConfirmedTime
	// Free returns how many more bytes of the disk blobs may take, and how many this peer's own results and checkpoints may.
	Free func() (free, own int64, err error)
}

// Janitor maintains the local copies of blobs. It verifies each within a week, fetches corrupt ones again, deletes surplus
// replicas and abandoned checkpoints, and evicts blobs when space runs out.
type Janitor struct {
	JanitorOptions
	eviction
	scrubbing
}

// NewJanitor returns a Janitor. It can evict at once; its periodic duties start with Run.
func NewJanitor(o JanitorOptions) *Janitor {
	return &Janitor{JanitorOptions: o, eviction: eviction{turn: make(chan struct{}, 1)}}
}

// Run performs the periodic duties until ctx ends. A signal on released means that more blobs may have become evictable.
// Each duty has its own goroutine, because reading or fetching one large blob can take minutes.
func (j *Janitor) Run(ctx context.Context, released <-chan struct{}) {
	j.measureDisk()
	var duties sync.WaitGroup
	duties.Go(func() { j.whileWritable(ctx, j.scrub) })
	duties.Go(func() { j.whileWritable(ctx, j.restore) })
	duties.Go(func() { j.keepHeadroom(ctx, released) }) // A disk that cannot be written may only be full.
	duties.Wait()
}

// whileWritable runs a duty periodically. The first run waits for a period too, so that the pool is known by then.
func (j *Janitor) whileWritable(ctx context.Context, duty func(context.Context)) {
	for await.Sleep(ctx, backoff.Jitter(maintainEvery)) {
		if j.DiskError() == nil {
			duty(ctx)
		}
	}
}

// measureDisk limits the store so that the machine's owner keeps enough of the disk, whatever the quota is.
func (j *Janitor) measureDisk() {
	if j.Free == nil {
		return
	}
	free, own, err := j.Free()
	if err != nil {
		j.Log.Debug("cannot measure the free disk space", "err", err)
		return
	}
	used := j.Store.Usage().Bytes
	j.Store.SetDisk(max(1, used+free), max(1, used+own))
}

func (j *Janitor) situation() Situation {
	return Situation{
		Self: j.Self, Members: j.Members(), IsCoordinator: j.IsCoordinator, Busy: j.Busy(), Unpinned: j.Store.Unpinned,
	}
}
