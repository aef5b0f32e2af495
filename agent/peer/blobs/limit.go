package blobs

import (
	"context"
	"slices"
	"sync"

	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
)

// How many transfers a Service serves at a time, unless its Throttle allows fewer. A Client uses half of what one
// caller may have for downloads, and half for uploads.
const (
	maxTransfers       = 64
	maxCallerTransfers = 8
	maxPeerTransfers   = maxCallerTransfers / 2
	// maxReaders is how many may read one blob of at least largeBlob bytes here at a time. Who comes then is better
	// off with one of those who have just got it: a program reaches a whole office in the time of a few copies.
	maxReaders = 2
	largeBlob  = 4 << 20
)

// IsBusy is rpc.IsBusy.
func IsBusy(err error) bool { return rpc.IsBusy(err) }

// limiter counts the transfers of a Service, in all, by caller, and of large blobs by reader, and refuses what is too
// much.
type limiter struct {
	mu       sync.Mutex // guards everything below
	total    int
	byCaller map[jobs.KeyID]int           // no zero counts
	readers  map[jobs.Digest][]jobs.KeyID // none without any
}

// read counts a reader of a blob. It returns a function that ends that, or an error of kind Exhausted. Nobody reads one
// twice at a time: a few slow readers would keep it from all others.
func (l *limiter) read(caller jobs.KeyID, b jobs.Blob) (leave func(), err error) {
	if b.Size < largeBlob {
		return func() {}, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.readers == nil {
		l.readers = make(map[jobs.Digest][]jobs.KeyID)
	}
	if slices.Contains(l.readers[b.Digest], caller) {
		return nil, jobs.Errorf(jobs.Exhausted, "you are reading blob %s here", short(b.Digest))
	}
	if len(l.readers[b.Digest]) >= maxReaders {
		return nil, jobs.Errorf(jobs.Exhausted, "%d are reading blob %s here; ask others, or try again", maxReaders, short(b.Digest))
	}
	l.readers[b.Digest] = append(l.readers[b.Digest], caller)
	return func() { l.done(caller, b.Digest) }, nil
}

func (l *limiter) done(caller jobs.KeyID, d jobs.Digest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.readers[d] = slices.DeleteFunc(l.readers[d], func(id jobs.KeyID) bool { return id == caller })
	if len(l.readers[d]) == 0 {
		delete(l.readers, d)
	}
}

// enter returns a function that ends the transfer, or an error of kind Exhausted. There are so many places for all.
func (l *limiter) enter(caller jobs.KeyID, places int) (leave func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total >= places || l.byCaller[caller] >= maxCallerTransfers {
		return nil, jobs.Errorf(jobs.Exhausted, rpc.BusyTransfers+": %d, of which %d are yours; try again",
			l.total, l.byCaller[caller])
	}
	if l.byCaller == nil {
		l.byCaller = make(map[jobs.KeyID]int)
	}
	l.total++
	l.byCaller[caller]++
	return func() { l.leave(caller) }, nil
}

func (l *limiter) leave(caller jobs.KeyID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	l.byCaller[caller]--
	if l.byCaller[caller] == 0 {
		delete(l.byCaller, caller)
	}
}

// gate lets at most width callers through at a time for each key; the others wait.
type gate[K comparable] struct {
	width int

	mu    sync.Mutex // guards lanes
	lanes map[K]*lane
}

type lane struct {
	free  chan struct{} // has a token for each free place
	users int           // inside or waiting; a lane without any is dropped
}

func newGate[K comparable](width int) *gate[K] {
	return &gate[K]{width: width, lanes: make(map[K]*lane)}
}

// enter waits for a place and returns the function that gives it back.
func (g *gate[K]) enter(ctx context.Context, key K) (leave func(), err error) {
	l := g.join(key)
	if err := awaitTurn(ctx, l.free); err != nil {
		g.part(key, l)
		return nil, err
	}
	return func() { l.free <- struct{}{}; g.part(key, l) }, nil
}

func (g *gate[K]) join(key K) *lane {
	g.mu.Lock()
	defer g.mu.Unlock()
	l, ok := g.lanes[key]
	if !ok {
		l = &lane{free: make(chan struct{}, g.width)}
		for range g.width {
			l.free <- struct{}{}
		}
		g.lanes[key] = l
	}
	l.users++
	return l
}

func (g *gate[K]) part(key K, l *lane) {
	g.mu.Lock()
	defer g.mu.Unlock()
	l.users--
	if l.users == 0 {
		delete(g.lanes, key)
	}
}
