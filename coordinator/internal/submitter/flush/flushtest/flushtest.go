// Package flushtest records flushes for tests.
package flushtest

import (
	"maps"
	"os"
	"path/filepath"
	"sync"

	"idlegrid/coordinator/internal/submitter/flush"
)

// Recorder counts the flushes of each file and folder. It flushes nothing.
type Recorder struct {
	// Fail returns the error for a flush. It is optional.
	Fail func(path string) error

	mu     sync.Mutex
	counts map[string]int
}

// Method returns that of a system which can only flush files one by one.
func (r *Recorder) Method() flush.Method { return flush.Method{File: r.Flush} }

// Flush records one flush.
func (r *Recorder) Flush(file *os.File) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	name := filepath.Clean(file.Name())
	if r.Fail != nil {
		if err := r.Fail(name); err != nil {
			return err
		}
	}
	if r.counts == nil {
		r.counts = map[string]int{}
	}
	r.counts[name]++
	return nil
}

// Counts returns the number of successful flushes by path.
func (r *Recorder) Counts() map[string]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.counts)
}

// Total returns the number of all successful flushes.
func (r *Recorder) Total() (total int) {
	for _, n := range r.Counts() {
		total += n
	}
	return total
}
