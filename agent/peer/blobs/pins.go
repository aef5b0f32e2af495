package blobs

import (
	"maps"
	"sync"

	"idlegrid/jobs"
)

// pins counts the running units that use a blob as their own input. A count of zero stays until the blob is removed.
type pins struct {
	mu    sync.Mutex
	users map[jobs.Digest]map[jobs.JobID]int
}

// Pin notes that a unit needs a blob, which the rest of its job does not, until unpin is called. See Unpinned.
func (x *index) Pin(job jobs.JobID, d jobs.Digest) (unpin func()) {
	x.pins.add(job, d, 1)
	return func() { x.pins.add(job, d, -1) }
}

// Unpinned reports whether all units that pinned a blob have ended. A cached copy may then be evicted while the job runs.
func (x *index) Unpinned(job jobs.JobID, d jobs.Digest) bool {
	x.pins.mu.Lock()
	defer x.pins.mu.Unlock()
	users, pinned := x.pins.users[d][job]
	return pinned && users == 0
}

func (p *pins) add(job jobs.JobID, d jobs.Digest, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.users == nil {
		p.users = map[jobs.Digest]map[jobs.JobID]int{}
	}
	if p.users[d] == nil {
		p.users[d] = map[jobs.JobID]int{}
	}
	p.users[d][job] += n
}

func (p *pins) blobRemoved(d jobs.Digest) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.users[d], func(_ jobs.JobID, users int) bool { return users == 0 })
	if len(p.users[d]) == 0 {
		delete(p.users, d)
	}
}
