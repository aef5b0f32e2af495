package rollout

import (
	"math/rand/v2"
	"slices"
	"time"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// downloadTimeout is how long a download that has not ended counts against the limits.
	downloadTimeout = 10 * time.Minute
	// readersPerHolder bounds the downloads of a package, by the number of machines that have it.
	readersPerHolder = 2
	maxSources       = 4
	// maxPeerFailures is how often peers may fail to deliver a package before the coordinator sends it.
	maxPeerFailures = 2
	// enoughHolders is how many machines must have a wanted package before one of them may restart.
	enoughHolders = 4
)

// pool is the coordinator's view at one moment.
type pool struct {
	now    time.Time
	self   jobs.AgentID
	online map[jobs.AgentID]bool // agents
}

// download is a machine's download of one package.
type download struct {
	wanted   jobs.Digest // zero: none
	sources  []jobs.AgentID
	began    time.Time
	failures int
}

func (d download) isActive(now time.Time) bool {
	return len(d.sources) > 0 && now.Sub(d.began) <= downloadTimeout
}

// updateDownload records the packages that a machine has and wants, and returns the sources of the wanted one.
func (r *rollout) updateDownload(id jobs.AgentID, needs *gridv1.UpgradeNeeds, p pool) (sources [][]byte) {
	m := r.machines[id]
	m.stored = nil
	var wanted jobs.Digest
	for _, b := range packages(r.release) { // Other digests are ignored, so a machine cannot fill the coordinator's memory.
		isThis := func(digest []byte) bool { return slices.Equal(digest, b.Digest[:]) }
		if slices.ContainsFunc(needs.GetStored(), isThis) {
			m.stored = append(m.stored, b.Digest)
		} else if isThis(needs.GetWanted()) {
			wanted = b.Digest
		}
	}
	d := &m.download
	if d.wanted != wanted {
		*d = download{wanted: wanted}
	} else if needs.GetDownloadFailed() && len(d.sources) > 0 {
		d.sources, d.failures = nil, d.failures+1
	}
	if !wanted.IsZero() && !d.isActive(p.now) {
		d.sources, d.began = r.chooseSources(id, p), p.now
	}
	return jobs.IDsToProto(d.sources)
}

// chooseSources returns from where a machine may download its wanted package now. The coordinator sends a package to one machine
// at a time, and only if no peer can.
func (r *rollout) chooseSources(id jobs.AgentID, p pool) []jobs.AgentID {
	d := r.machines[id].download
	holders := r.holders(d.wanted, p)
	readers, coordinatorIsBusy := 0, false
	for other, m := range r.machines {
		if p.online[other] && m.download.wanted == d.wanted && m.download.isActive(p.now) {
			readers++
			coordinatorIsBusy = coordinatorIsBusy || slices.Contains(m.download.sources, p.self)
		}
	}
	rand.Shuffle(len(holders), func(i, j int) { holders[i], holders[j] = holders[j], holders[i] })
	sources := holders[:min(len(holders), maxSources)]
	switch needsCoordinator := len(holders) == 0 || d.failures >= maxPeerFailures; {
	case needsCoordinator && !coordinatorIsBusy:
		return []jobs.AgentID{p.self}
	case readers < readersPerHolder*len(holders) && !needsCoordinator:
		return sources
	}
	return nil
}

func (r *rollout) holders(digest jobs.Digest, p pool) (holders []jobs.AgentID) {
	for id, m := range r.machines {
		if p.online[id] && slices.Contains(m.stored, digest) {
			holders = append(holders, id)
		}
	}
	return holders
}

// isScarceSource reports whether a restart of a machine could make the coordinator send a package again.
func (r *rollout) isScarceSource(id jobs.AgentID, p pool) bool {
	for _, digest := range r.machines[id].stored {
		for other, m := range r.machines {
			if p.online[other] && m.download.wanted == digest && m.download.failures < maxPeerFailures {
				if len(r.holders(digest, p)) < enoughHolders {
					return true
				}
				break
			}
		}
	}
	return false
}
