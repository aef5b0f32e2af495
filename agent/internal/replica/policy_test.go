package replica

import (
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

func TestNeed(t *testing.T) {
	replica, local := Need{Replicas: 3, Confirmations: 3}, Need{Replicas: 3, Confirmations: 2}
	for kind, whileLive := range map[blobs.Kind]Need{
		blobs.Input: replica, blobs.Pack: replica, blobs.Own: local, blobs.Cached: local, blobs.Checkpoint: {Replicas: 2}, blobs.Unpacked: {},
	} {
		if got := (Policy{Jobs: fakeJobs{}, OnlySpares: true}).Need(blobs.Claim{Job: doubtfulJob, Kind: kind}, jobs.Digest{1}); got.Any() {
			t.Errorf("the coordinator needs kind %d of an expired job: %+v", kind, got)
		}
		inDoubt := whileLive
		if kind.IsCache() {
			inDoubt = Need{}
		}
		for job, want := range map[jobs.JobID]Need{liveJob: whileLive, doubtfulJob: inDoubt, cancelledJob: {}, sealedJob: {}, expiredJob: {}, fetchedJob: {}} {
			if got := policy.Need(blobs.Claim{Job: job, Kind: kind}, jobs.Digest{1}); got != want {
				t.Errorf("kind %d of job %d: %+v, expected %+v", kind, job[0], got, want)
			}
		}
	}
}

func TestWhichCopiesMayBeDeleted(t *testing.T) {
	p := newPool(t, 4)
	b := p.blob(1)
	assigned, other := p.ranked(b)[0].id, p.ranked(b)[3].id
	for name, test := range map[string]struct {
		job                jobs.JobID
		kind               blobs.Kind
		on                 Situation
		evictable, surplus bool
	}{
		"assigned input":          {liveJob, blobs.Input, Situation{Self: assigned}, false, false},
		"assigned pack":           {liveJob, blobs.Pack, Situation{Self: assigned}, false, false},
		"unassigned pack":         {liveJob, blobs.Pack, Situation{Self: other}, true, true},
		"input of a running job":  {liveJob, blobs.Input, Situation{Self: other, Busy: []jobs.JobID{liveJob}}, false, false},
		"cached input":            {liveJob, blobs.Cached, Situation{Self: other}, true, false},
		"unpacked input":          {liveJob, blobs.Unpacked, Situation{Self: assigned}, true, false},
		"unpacked, job runs":      {liveJob, blobs.Unpacked, Situation{Self: other, Busy: []jobs.JobID{liveJob}}, false, false},
		"own pack":                {liveJob, blobs.Own, Situation{Self: other}, false, false},
		"own pack, downloaded":    {fetchedJob, blobs.Own, Situation{Self: assigned}, true, false},
		"pack of a sealed job":    {sealedJob, blobs.Pack, Situation{Self: assigned}, true, false},
		"expired, clock trusted":  {expiredJob, blobs.Input, Situation{Self: assigned}, true, false},
		"expired, clock doubtful": {doubtfulJob, blobs.Input, Situation{Self: assigned}, false, false},
		"coordinator, live":       {liveJob, blobs.Input, Situation{IsCoordinator: true}, false, false},
		"coordinator, cancelled":  {cancelledJob, blobs.Input, Situation{IsCoordinator: true}, true, false},
	} {
		test.on.Members, test.on.Unpinned = p.members, func(jobs.JobID, jobs.Digest) bool { return false }
		e := blobs.Entry{Blob: b, Claims: []blobs.Held{{Claim: blobs.Claim{Job: test.job, Kind: test.kind}}}}
		evictable := len(policy.EvictionOrder([]blobs.Entry{e}, test.on)) > 0
		surplus, _ := policy.Surplus(e, test.on)
		if evictable != test.evictable || len(surplus) > 0 != test.surplus {
			t.Errorf("%s: evictable %t, surplus %v", name, evictable, surplus)
		}
	}
}

func TestCensus(t *testing.T) {
	noon, evening := time.Date(2026, 3, 3, 12, 0, 0, 0, time.Local), time.Date(2026, 3, 3, 18, 0, 0, 0, time.Local)
	none, few, enough := peer.BlobCounts{None: 1}, peer.BlobCounts{Few: 1}, peer.BlobCounts{Enough: 1}
	for name, test := range map[string]struct {
		census
		atNoon, inTheEvening bool
		counts               peer.BlobCounts
	}{
		"all online":           {census{poolSize: 9, known: 3, expected: 3, online: 3}, false, false, enough},
		"one is off":           {census{poolSize: 9, known: 3, expected: 3, online: 2}, false, false, enough},
		"two are off":          {census{poolSize: 9, known: 3, expected: 3, online: 1}, true, true, few},
		"all are off":          {census{poolSize: 9, known: 3, expected: 3}, false, false, none},
		"only the steward":     {census{poolSize: 9, known: 3, expected: 3, storedLocal: true}, true, true, none},
		"one stays away":       {census{isPack: true, poolSize: 9, known: 3, expected: 2, online: 2}, true, false, few},
		"pack accepted with 2": {census{isPack: true, poolSize: 9, known: 2, expected: 2, online: 2}, true, true, few},
		"input with 2":         {census{poolSize: 9, known: 2, expected: 2, online: 2}, true, false, few},
		"pool of one":          {census{isPack: true, poolSize: 1, known: 1, expected: 1, online: 1}, false, false, enough},
	} {
		test.wanted = peer.Copies
		var counts peer.BlobCounts
		test.addTo(&counts)
		if a, b := test.needsReplica(noon), test.needsReplica(evening); a != test.atNoon || b != test.inTheEvening || counts != test.counts {
			t.Errorf("%s: needs a replica at noon %t, in the evening %t; counted as %+v", name, a, b, counts)
		}
	}
}

func TestRushHour(t *testing.T) {
	for clock, rush := range map[[2]int]bool{{7, 29}: false, {7, 30}: true, {9, 29}: true, {9, 30}: false, {16, 59}: false, {17, 0}: true, {19, 29}: true, {19, 30}: false, {0, 0}: false} {
		if got := isRushHour(time.Date(2026, 3, 3, clock[0], clock[1], 0, 0, time.Local)); got != rush {
			t.Errorf("%v: %v", clock, got)
		}
	}
}
