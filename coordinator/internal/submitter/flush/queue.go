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

// Flush returns when all files that were added before the call are on disk. After an error, the next call tries them again.
func (q *Queue) Flush() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for dir, names := range q.names {
		if root, err := os.OpenRoot(dir); err == nil {
			if err := errors.Join(q.Method.Files(root, slices.Sorted(maps.Keys(names))), root.Close()); err != nil {
				return err
			}
		} else if !isGone(err) {
			return explain(err)
		}
		delete(q.names, dir)
	}
	return nil
}
