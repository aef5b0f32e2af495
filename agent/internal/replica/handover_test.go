package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

func TestHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t, 4)
		leaver, full := p.agents[p.members[0].ID], p.agents[p.members[1].ID]
		p.members[0].Draining = true
		checkpoint := func(author jobs.AgentID, unit uint64) blobs.Claim {
			return checkpointSet(author, jobs.UnitID{Job: liveJob, Unit: unit}, nil).Claim
		}
		stored := []struct {
			name     string
			claim    blobs.Claim
			replicas int
		}{
			{"own pack", blobs.Claim{Job: liveJob, Kind: blobs.Own}, 3},
			{"cached input", blobs.Claim{Job: liveJob, Kind: blobs.Cached}, 3},
			{"unpacked input", blobs.Claim{Job: liveJob, Kind: blobs.Unpacked}, 0},
			{"downloaded pack", blobs.Claim{Job: fetchedJob, Kind: blobs.Own}, 0},
			{"input of a cancelled job", blobs.For(cancelledJob), 0},
			{"own checkpoint", checkpoint(leaver.id, 0), 0},
			{"older checkpoint", checkpoint(jobs.AgentID{8}, 1), 0},
			{"newer checkpoint", checkpoint(jobs.AgentID{9}, 1), 2},
		}
		for _, s := range stored {
			must(t, leaver.store(s.claim, p.blob(s.name)))
			time.Sleep(time.Second)
		}
		own := &records.Note{Checkpoint: &record.Checkpoint{Job: liveJob}}
		h := NewHandover(leaver.replicator(), func() ([]*records.Note, error) { return []*records.Note{own}, nil })

		full.SetQuota(1)
		if remaining, err := h.Round(t.Context(), p.members); remaining < 2 || jobs.KindOf(err) != jobs.Exhausted {
			t.Errorf("with a full holder: %d remain, %v", remaining, err)
		}
		full.SetQuota(0)
		if remaining, err := h.Round(t.Context(), p.members); remaining != 0 || err != nil {
			t.Errorf("%d remain, %v", remaining, err)
		}
		for _, s := range stored {
			if got := len(p.holders(s.claim.Job, p.blob(s.name))) - 1; got != s.replicas {
				t.Errorf("%s: %d replicas on other agents, expected %d", s.name, got, s.replicas)
			}
		}
		for name, want := range map[string]int{"downloaded pack": 3, "pack that is stored elsewhere": 0} {
			if receipts, err := h.Receipts(t.Context(), fetchedJob, p.blob(name), p.members); len(receipts) != want || err != nil {
				t.Errorf("%s: %d receipts, %v", name, len(receipts), err)
			}
		}
	})
}
