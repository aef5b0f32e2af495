package worker

import (
	"cmp"
	"hash/maphash"
	"math"
	"slices"
	"time"

	"idlegrid/jobs"
)

const (
	// usageHalfLife is how fast the CPU time that a submitter got here is forgotten in fair share.
	usageHalfLife = 24 * time.Hour
	// maxUsage bounds the submitters whose CPU time is remembered.
	maxUsage = 1000
	// timeSlice is how long a job keeps its turn. Changing jobs restarts an executor, which short units must not pay each time.
	timeSlice = 2 * time.Second
	// overtakeEvery spaces the searches for a job that should run before the queued ones: there may be thousands of jobs.
	overtakeEvery = 100 * time.Millisecond
)

// usage is the CPU time that a submitter got here.
type usage struct {
	cpu time.Duration
	at  time.Time
}

func (u usage) value(now time.Time) float64 {
	return u.cpu.Seconds() * math.Exp2(-now.Sub(u.at).Seconds()/usageHalfLife.Seconds())
}

// spent adds CPU time to a submitter's usage.
func (s *state) spent(by jobs.KeyID, cpu time.Duration, now time.Time) {
	if _, known := s.usage[by]; !known && len(s.usage) >= maxUsage {
		s.forgetUsage(now)
	}
	had := s.usage[by].value(now)
	s.usage[by] = usage{cpu: time.Duration(had*float64(time.Second)) + cpu, at: now}
}

// forgetUsage forgets the submitter who got least.
func (s *state) forgetUsage(now time.Time) {
	var least jobs.KeyID
	value := math.Inf(1)
	for id, u := range s.usage {
		if v := u.value(now); v < value {
			least, value = id, v
		}
	}
	delete(s.usage, least)
}

// charge counts the time that a unit held its slots. Fair share sees it once it adds up to a time slice, which ends the job's
// turn.
func (w *Worker) charge(r *run, t jobs.Times, now time.Time) {
	p := r.program
	p.uncharged += max(t.CPU, t.Wall*time.Duration(r.shard.cores()))
	if p.uncharged >= timeSlice*time.Duration(max(1, w.slots())) {
		w.spent(r.shard.job.Manifest.Submitter, p.uncharged, now)
		p.uncharged, p.lastTurn = 0, now
	}
}

// turn orders shards. The submitter who got less time on this agent goes first; ties, as on every morning, are broken by a
// lot that is drawn at start. One submitter's jobs go by priority, then take turns, the oldest first.
func (s *state) turn(now time.Time) func(a, b *shard) int {
	used := map[jobs.KeyID]float64{}
	value := func(by jobs.KeyID) float64 {
		if _, known := used[by]; !known {
			used[by] = s.usage[by].value(now)
		}
		return used[by]
	}
	return func(a, b *shard) int {
		m, n := a.job.Manifest, b.job.Manifest
		if m.Submitter != n.Submitter {
			return cmp.Or(cmp.Compare(value(m.Submitter), value(n.Submitter)),
				cmp.Compare(maphash.Comparable(s.lot, m.Submitter), maphash.Comparable(s.lot, n.Submitter)))
		}
		return cmp.Or(cmp.Compare(b.control.Priority, a.control.Priority), s.lastTurn(a).Compare(s.lastTurn(b)),
			m.Created.Compare(n.Created), jobs.Digest(a.id.Job).Compare(jobs.Digest(b.id.Job)), cmp.Compare(a.id.Shard, b.id.Shard))
	}
}

func (s *state) lastTurn(sh *shard) time.Time {
	if p := s.programs[sh.id.Job]; p != nil {
		return p.lastTurn
	}
	return time.Time{}
}

// overtaker returns a shard to ask for work although units are queued, because its turn comes before theirs; or nil. Without
// this a large bundle would keep other jobs waiting until its last unit.
func (w *Worker) overtaker(now time.Time) *shard {
	if now.Before(w.overtakeAt) || len(w.shards) < 2 || !w.mayAsk(now) || w.supplyOf(nil, now) >= lowWater {
		return nil
	}
	w.overtakeAt = now.Add(overtakeEvery)
	first := w.firstForWork(now)
	if first == nil {
		return nil
	}
	order := w.turn(now)
	ahead := slices.DeleteFunc(slices.Clone(w.actives()), func(s *shard) bool { return s.id.Job != first.id.Job && order(s, first) > 0 })
	if w.supplyOf(ahead, now) >= lowWater {
		return nil
	}
	return first
}

// awaitsOvertaker reports whether a shard's long units should leave a free slot empty for a moment, because a steward is being
// asked for units that go first.
func (w *Worker) awaitsOvertaker(s *shard, p *program, now time.Time) bool {
	if p.unit < queueLong {
		return false
	}
	order := w.turn(now)
	return slices.ContainsFunc(w.actives(), func(other *shard) bool {
		loading := w.programs[other.id.Job]
		soon := other.asking && other.wanting && now.Sub(other.askedAt) < patience ||
			len(other.queue) > 0 && loading != nil && loading.loading && now.Sub(loading.since) < patience
		return soon && other.id.Job != s.id.Job && order(other, s) < 0
	})
}

// releaseOvertaken releases the bundles of shards that have had no slot for a while, since other agents may be free.
func (w *Worker) releaseOvertaken(now time.Time) {
	for r := range w.running {
		r.shard.servedAt, r.shard.waitingSince = now, now
	}
	paused := w.slots() == 0 || w.anyFrozen() || len(w.running) == 0
	for _, s := range w.actives() {
		if paused || len(s.queue) == 0 || !w.mayStart(s, now) || s.servedAt.Before(s.leasedAt) {
			s.servedAt = now
		} else if now.Sub(s.servedAt) > 2*queueLong {
			w.handBack(s, func(*bundle) bool { return true }, now)
		}
	}
}
