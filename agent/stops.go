package agent

import (
	"context"
	"sync"

	"idlegrid/agent/internal/stopper"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/record"
)

func (a *Agent) newStopper() *stopper.Stopper {
	return stopper.New(stopper.Options{
		Store: a.node.Store, Self: a.node.ID(), Members: a.node.Members, IsUnleased: a.steward.IsUnleased, Publish: a.publishStops,
		Changed: a.stops, Log: a.log.With("component", "stopper"),
	})
}

func (a *Agent) wakeStopper() {
	await.Wake(a.stops)
}

// publishStops journals a report of stopped units, and sends it to the shard's stewards. One that misses it gets it in the next sync.
func (a *Agent) publishStops(ctx context.Context, report *record.Report) error {
	self := a.Identity()
	offer := records.WithChains{
		Record: records.Record{Envelope: record.Sign(record.TypeReport, report.Encode(), self.Key)},
		Chains: [][][]byte{self.Chain},
	}
	_, refused, err := a.node.Store.Add(ctx, []records.WithChains{offer}, false)
	if err != nil {
		return err
	}
	if len(refused) > 0 {
		return jobs.Errorf(jobs.Internal, "own report refused: %s", refused[0].Reason)
	}
	var calls sync.WaitGroup
	for _, m := range peer.Stewards(jobs.ShardID{Job: report.Job, Shard: report.Shard}, a.node.Members()) {
		if m.ID != report.Author {
			calls.Go(func() { a.passOn(ctx, m, offer) })
		}
	}
	calls.Wait()
	return nil
}
