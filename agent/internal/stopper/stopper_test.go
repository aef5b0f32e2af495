package stopper

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/internal/workertest"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

func TestStoppedUnitsAreReportedOnce(t *testing.T) {
	for name, c := range map[string]struct {
		unleased, diskFull bool
		rank               int
		after              time.Duration // negative: never
	}{
		"without a lessee":         {unleased: true},
		"with a lessee":            {after: lesseeTimeout},
		"if two others do not":     {rank: 2, after: 3 * lesseeTimeout},
		"not by further agents":    {rank: 3, after: -1},
		"again after a disk error": {unleased: true, diskFull: true, after: idleInterval},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := workertest.New(t)
				job := a.Submit("analyst", 20, func(m *manifest.Manifest) { m.Retries = manifest.MaxRetries })
				a.Stop(job.ID, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10) // These need two reports.
				members := poolWithRank(job, a.Self.ID(), c.rank)
				started, after, reports := time.Now(), time.Duration(-1), 0
				publish := func(ctx context.Context, r *record.Report) error {
					a.DiskFull.Store(c.diskFull && time.Since(started) == 0)
					signed := records.Record{Envelope: record.Sign(record.TypeReport, r.Encode(), a.Self.Key)}
					kept, _, err := a.Store.Add(ctx, []records.WithChains{{Record: signed, Chains: [][][]byte{a.Chain()}}}, false)
					after, reports = time.Since(started).Round(time.Second), reports+len(kept)
					return err
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				New(Options{
					Store: a.Store, Self: a.Self.ID(), Members: func() []peer.Member { return members }, Publish: publish, Log: a.Log,
					IsUnleased: func(jobs.ShardID, uint64) bool { return c.unleased },
				}).Run(ctx)
				a.Must(a.Store.WithLedger(jobs.ShardID{Job: job.ID}, func(l *ledger.Ledger) {
					if stopped := l.Counts(time.Now()).Stopped; after != c.after || after >= 0 && (reports != 2 || stopped != 11) {
						t.Errorf("%d reports of %d units, the last after %s", reports, stopped, after)
					}
				}))
			})
		})
	}
}

// poolWithRank returns a pool in which so many agents come before self as a job's stewards.
func poolWithRank(job records.Job, self jobs.AgentID, rank int) []peer.Member {
	own := peer.Member{ID: self, Role: peer.Agent, Class: peer.Office, Reachable: true}
	pool, other := []peer.Member{own}, own
	for other.Class = peer.AlwaysOn; len(pool) < rank+1; {
		other.ID = jobs.AgentID(jobs.DigestOf(other.ID[:]))
		if peer.Stewards(jobs.ShardID{Job: job.ID}, []peer.Member{own, other})[0].ID != self {
			pool = append(pool, other)
		}
	}
	return pool
}
