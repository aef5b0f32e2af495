package audit

import (
	"cmp"
	"context"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/recordfetch"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

const (
	// stallTimeout is how long a steward may send no further report.
	stallTimeout = 30 * time.Second
	// stewardTimeout keeps one steward from blocking the log. A tally has no quotas, so an agent could sign reports without end.
	stewardTimeout = 10 * time.Minute
)

// tally counts the runs of each machine in a job's reports. It keeps no report.
type tally struct {
	grid    Grid
	shard   jobs.ShardID
	counted map[jobs.Digest]bool // reports of shard
	units   map[jobs.AgentID]uint64
	// isStopped reports whether a Stop record names a unit.
	isStopped func(unit uint64) bool
}

// collect returns the machines that have worked on a job, by host name, and whether a steward of each shard has answered. It asks
// all stewards and keepers, because a new steward may lack reports. Those in silent are skipped, and those that fail are added to it.
func (f *Follower) collect(ctx context.Context, job records.Job, silent map[jobs.AgentID]bool) (machines []Machine, complete bool) {
	t, members := &tally{grid: f.grid, isStopped: job.IsStopped, units: map[jobs.AgentID]uint64{}}, f.grid.Members()
	complete = true
	for n := range job.Manifest.Shards() {
		t.shard, t.counted = jobs.ShardID{Job: job.ID, Shard: n}, map[jobs.Digest]bool{}
		archived, err := f.grid.Store.Query().ShardTally(t.shard)
		if err != nil {
			f.log.Warn("cannot read the keepers of a shard for the audit log", "shard", t.shard, "err", err)
			complete = false
		}
		asked, answered := map[jobs.AgentID]bool{}, false
		for _, steward := range append(records.Keepers(archived.GetKeepers(), members), peer.Stewards(t.shard, members)...) {
			if silent[steward.ID] || asked[steward.ID] {
				continue
			}
			asked[steward.ID] = true
			if err := t.addFrom(ctx, steward); err != nil {
				f.log.Debug("a steward did not send its reports", "shard", t.shard, "steward", steward.ID, "err", err)
				silent[steward.ID] = true
			} else {
				answered = true
			}
		}
		complete = complete && answered && uint64(len(t.counted)) >= archived.GetReports()
	}
	machines = []Machine{}
	for id, units := range t.units {
		machines = append(machines, Machine{Key: id.String(), Host: f.grid.Describe(id).Host, Units: units})
	}
	slices.SortFunc(machines, func(a, b Machine) int { return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Key, b.Key)) })
	return machines, complete
}

// addFrom counts the reports that a steward has and the earlier ones had not.
func (t *tally) addFrom(ctx context.Context, steward peer.Member) error {
	conn, err := t.grid.Dial(steward.Address, steward.ID)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stewardTimeout)
	defer cancel()
	return recordfetch.New(t, stallTimeout).Fetch(ctx, steward.ID, conn, recordfetch.Reports(t.shard))
}

// Has implements recordfetch.Sink.
func (t *tally) Has(id jobs.Digest) bool { return t.counted[id] }

// Add implements recordfetch.Sink. An invalid report is an error, so that its steward's answer does not count as complete.
func (t *tally) Add(_ context.Context, offers []records.WithChains, _ bool) (counted []jobs.Digest, _ []records.Refusal, _ error) {
	for _, offer := range offers {
		if err := t.countReport(offer); err != nil {
			return counted, nil, err
		}
		if id := offer.Envelope.ID(); t.counted[id] {
			counted = append(counted, id)
		}
	}
	return counted, nil, nil
}

// countReport verifies the signature, so that a steward cannot put another machine into the log.
func (t *tally) countReport(offer records.WithChains) error {
	id := offer.Envelope.ID()
	if t.counted[id] || offer.Envelope.Type != record.TypeReport {
		return nil
	}
	report, err := record.DecodeReport(offer.Envelope.Payload)
	if err != nil {
		return err
	}
	if err := offer.Envelope.Verify(report.Author); err != nil {
		return err
	}
	_, wasListed := t.units[report.Author]
	if report.Job != t.shard.Job || report.Shard != t.shard.Shard || !t.include(report.Author, offer.Chains) {
		return jobs.Errorf(jobs.Invalid, "report %s is not from an agent of this grid, or not about %s", id, t.shard)
	}
	t.counted[id] = true
	for _, lost := range report.LostRuns {
		t.includeLineage(lost.Lineage)
	}
	for _, bundle := range report.Bundles {
		for _, unit := range bundle.Units {
			// A stored report may have a stop that no Stop record has requested. It counts like any other failure.
			if !ledger.IsStopped(unit.Failure) || !t.isStopped(unit.Unit) || !unit.Outcome.IsZero() {
				t.units[report.Author]++
			}
			t.includeLineage(unit.Lineage)
		}
	}
	if !wasListed && t.units[report.Author] == 0 && len(report.LostRuns) == 0 && report.Lost+report.Overhead == 0 {
		delete(t.units, report.Author) // It has only reported stopped units that it never ran.
	}
	return nil
}

// includeLineage lists the machines from whose checkpoints a run has resumed. They may have reported nothing themselves.
func (t *tally) includeLineage(lineage record.Lineage) {
	for _, origin := range lineage {
		t.include(origin.From, nil)
	}
}

// include lists a machine, unless neither the coordinator nor one of the chains shows it to be an agent of this grid.
func (t *tally) include(id jobs.AgentID, chains [][][]byte) bool {
	if _, listed := t.units[id]; listed {
		return true
	}
	certifies := func(chain [][]byte) bool {
		who, err := identity.VerifyAuthor(chain, t.grid.Root)
		return err == nil && who.ID == id && who.Role == peer.Agent
	}
	if t.grid.Describe(id).Role != peer.Agent.String() && !slices.ContainsFunc(chains, certifies) {
		return false
	}
	t.units[id] = 0
	return true
}
