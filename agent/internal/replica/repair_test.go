package replica

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// A holder that hangs delays a round once, and not for each shard of which it may have blobs.
func TestHungHolderDelaysARoundOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t, 2)
		b := p.blob(1)
		r, hung := p.ranked(b)[0].repairer(), p.ranked(b)[1]
		hung.hangs = true
		begun := time.Now()
		for range 20 {
			s := shardWith(setOf(liveJob, blobs.Input, b), agents{hung.id})
			r.askHolders(t.Context(), s)
			if !slices.Contains(s.blobs[b.Digest].holders, hung.id) {
				t.Error("an agent that does not answer is no longer a holder")
			}
		}
		if took := time.Since(begun); took > time.Minute {
			t.Errorf("it took %s", took)
		}
	})
}

func TestRepairOrder(t *testing.T) {
	for name, test := range map[string]struct {
		missing, full int // full: how many of the first targets have no room
		rate          int64
		obsolete      bool
		added, failed int
		deferred      bool
	}{
		"stops at enough":     {missing: 2, rate: 1000, added: 2},
		"skips a full agent":  {missing: 1, full: 1, rate: 1000, added: 1, failed: 1},
		"all agents are full": {missing: 1, full: 3, rate: 1000, failed: 3},
		"budget runs out":     {missing: 2, rate: 1, added: 1, deferred: true},
		"obsolete":            {missing: 1, rate: 1000, obsolete: true, deferred: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPool(t, 4)
			b, sender := p.blob(1), p.agents[p.members[0].ID]
			must(t, sender.store(blobs.For(liveJob), b))
			for _, m := range p.members[1:][:test.full] {
				p.agents[m.ID].SetQuota(1)
			}
			r := sender.replicator()
			r.Budget.Rate = test.rate
			got := r.repair(t.Context(), repairOrder{
				set: setOf(liveJob, blobs.Input, b), missing: test.missing, targets: p.members[1:], deadline: time.Now().Add(time.Second),
				sources: func(jobs.Digest) []peer.Member { return nil }, isObsolete: func() bool { return test.obsolete },
			})
			stored := p.holders(liveJob, b)[1:]
			if !slices.Equal(got.added, stored) || len(stored) != test.added || len(got.failed) != test.failed || got.deferred != test.deferred {
				t.Errorf("%s: %d added, %d stored, %d failed, deferred %t", name, len(got.added), len(stored), len(got.failed), got.deferred)
			}
		})
	}
}

func TestCheckpointOfAWaitingUnit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t, 4)
		author, parts := p.agents[p.members[0].ID], []jobs.Blob{p.blob(1), p.blob(2)}
		note := &records.Note{Checkpoint: &record.Checkpoint{Job: liveJob, Parts: parts}, Author: author.id}
		for _, b := range parts {
			must(t, author.store(checkpointSet(author.id, note.UnitID(), nil).Claim, b))
		}
		r := p.agents[p.members[1].ID].repairer()
		for _, step := range []struct {
			name   string
			open   map[*records.Note]bool
			copies int
		}{{"runs", map[*records.Note]bool{note: false}, 1}, {"waits", map[*records.Note]bool{note: true}, 2}, {"has finished", nil, 1}} {
			r.checkpoints.newest = func(jobs.ShardID) map[*records.Note]bool { return step.open }
			r.checkpoints.round(t.Context(), []jobs.ShardID{{Job: liveJob}})
			for _, b := range parts {
				if got := len(p.holders(liveJob, b)); got != step.copies {
					t.Errorf("the unit %s: %d copies, expected %d", step.name, got, step.copies)
				}
			}
		}
	})
}

// jobWithoutReports is the records of a job whose units have not run yet.
type jobWithoutReports struct {
	growingShard
	manifest *manifest.Manifest
}

func (j *jobWithoutReports) RunnableJobs() []records.Job {
	return []records.Job{{ID: liveJob, Manifest: j.manifest}}
}

func TestRepairLeavesANewJobToTheCoordinator(t *testing.T) {
	for name, test := range map[string]struct {
		age      time.Duration // of the job in the first round, by the steward's clock
		replicas int           // after that round
	}{
		"a new job":                       {time.Second, 1},
		"a slow placement":                {90 * time.Second, 1},
		"a clock that is slightly behind": {-59 * time.Second, 1},
		"an older job":                    {3 * time.Minute, 2},
		"a clock beyond the allowed skew": {-110 * time.Second, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPool(t, 4)
				program := p.blob("program")
				must(t, p.ranked(program)[0].store(blobs.For(liveJob), program))
				m := &manifest.Manifest{Units: 1, Bundle: 1, Program: program, Created: time.Now().Add(-test.age)}
				r := p.agents[peer.Stewards(jobs.ShardID{Job: liveJob}, p.members)[0].ID].repairer()
				r.Records, r.IsDraining = &jobWithoutReports{manifest: m}, func() bool { return false }
				r.Boots = func() map[jobs.AgentID]uint64 { return maps.Clone(r.pool.boots) }
				r.fullRound(t.Context())
				if got := len(p.holders(liveJob, program)); got != test.replicas {
					t.Errorf("%d replicas after the first round, expected %d", got, test.replicas)
				}
				time.Sleep(fullRoundEvery * 9 / 10) // the shortest pause that jitter gives
				r.fullRound(t.Context())
				if got := len(p.holders(liveJob, program)); got < minOnline {
					t.Errorf("%d replicas after the second round, expected at least %d", got, minOnline)
				}
			})
		})
	}
}
