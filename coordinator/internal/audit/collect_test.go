package audit

import (
	"maps"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

func TestTallyCountsOnlyGenuineReports(t *testing.T) {
	grid, grant := identitytest.NewGrid(t), identity.Grant{Role: peer.Agent, Class: peer.Office}
	worker, interrupted, stranger := grid.Identity(grant), grid.Identity(grant), identitytest.NewGrid(t).Identity(grant)
	enrolled, invented, job := jobs.AgentID{1}, jobs.AgentID{2}, jobs.JobID{1}
	counts := &tally{shard: jobs.ShardID{Job: job}, counted: map[jobs.Digest]bool{}, units: map[jobs.AgentID]uint64{}, grid: Grid{
		Root:     grid.Root(),
		Describe: func(id jobs.KeyID) Party { return map[jobs.KeyID]Party{enrolled: {Role: "agent"}}[id] },
	}}
	counts.isStopped = func(unit uint64) bool { return unit == 0 }
	unit := func(n uint64, from jobs.AgentID) record.UnitReport {
		return record.UnitReport{Unit: n, Failure: jobs.Failure{Kind: jobs.FailureTrap}, Lineage: record.Lineage{{From: from, Before: time.Second}}}
	}
	bundles := []record.BundleReport{{Units: []record.UnitReport{unit(0, enrolled), unit(1, invented)}}}
	steward, stops := grid.Identity(grant), []record.BundleReport{{Units: []record.UnitReport{{Failure: ledger.StoppedFailure()}}}}
	liar, falseStops := grid.Identity(grant), []record.BundleReport{{Units: []record.UnitReport{{Unit: 1, Failure: ledger.StoppedFailure()}}}}
	for _, c := range []struct {
		name   string
		report record.Report
		signer *identity.Identity
		valid  bool
	}{
		{"results", record.Report{Job: job, Author: worker.ID(), Bundles: bundles}, worker, true},
		{"the same again", record.Report{Job: job, Author: worker.ID(), Bundles: bundles}, worker, true},
		{"no result", record.Report{Job: job, Author: interrupted.ID(), Lost: time.Second}, interrupted, true},
		{"a stop that no record has requested", record.Report{Job: job, Author: liar.ID(), Bundles: falseStops}, liar, true},
		{"a stop without a run", record.Report{Job: job, Author: steward.ID(), Bundles: stops}, steward, true},
		{"another's name", record.Report{Job: job, Author: enrolled, Bundles: bundles}, worker, false},
		{"another grid", record.Report{Job: job, Author: stranger.ID(), Bundles: bundles}, stranger, false},
		{"another job", record.Report{Job: jobs.JobID{2}, Author: worker.ID(), Bundles: bundles}, worker, false},
	} {
		c.report.Runtime, c.report.Platform = "test 1", "linux/amd64"
		if err := c.report.Check(); err != nil {
			t.Fatal(err)
		}
		env := record.Sign(record.TypeReport, c.report.Encode(), c.signer.Key)
		if err := counts.countReport(records.WithChains{Record: records.Record{Envelope: env}, Chains: [][][]byte{c.signer.Chain}}); (err == nil) != c.valid {
			t.Errorf("%s: %v", c.name, err)
		}
	}
	if want := map[jobs.AgentID]uint64{worker.ID(): 2, interrupted.ID(): 0, enrolled: 0, liar.ID(): 1}; !maps.Equal(counts.units, want) {
		t.Errorf("counted %v, want %v", counts.units, want)
	}
}
