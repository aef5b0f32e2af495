package flush

import (
	"errors"
	"maps"
	"os"
	"slices"
	"sync"
)

// Queue gathers files, so that many small deliveries share one flush. Its methods may be called concurrently.
type Queue struct {
	Method Method

	mu    sync.Mutex
	names map[string]map[string]bool // by the path of their root

	failures    int
	lastFailure error
}

// Add queues the arguments of Method.Files. It does not keep the root open, because Windows could then not delete that folder.
func (q *Queue) Add(root *os.Root, names []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.names == nil {
		q.names = map[string]map[string]bool{}
	}
	if q.names[root.Name()] == nil {
		q.names[root.Name()] = map[string]bool{}
	}
	for _, name := range names {
		q.names[root.Name()][name] = true
	}
}

// Barrier returns a function that flushes and empties the queue. That function fails if any flush of the queue has failed since the call
// of Barrier, because the failed flush may have included the caller's files.
func (q *Queue) Barrier() (flush func() error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	failures := q.failures
	return func() error {
		q.mu.Lock()
		defer q.mu.Unlock()
		for dir, names := range q.names {
			if err := q.flush(dir, names); err != nil {
				q.failures, q.lastFailure = q.failures+1, err
			}
		}
		if clear(q.names); q.failures > failures {
			return q.lastFailure
		}
		return nil
	}
}

func (q *Queue) flush(dir string, names map[string]bool) error {
	root, err := os.OpenRoot(dir)
	if isGone(err) {
		return nil
	} else if err != nil {
		return explain(err)
	}
	return errors.Join(q.Method.Files(root, slices.Sorted(maps.Keys(names))), root.Close())
}
