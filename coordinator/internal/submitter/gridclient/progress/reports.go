package progress

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/recordfetch"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// PullShard fetches the new reports of a shard from its recordSources, or from its keepers if the job is archived.
func (t *Tracker) PullShard(ctx context.Context, shard jobs.ShardID) error {
	err := t.pullReports(ctx, shard)
	if err == nil && t.isSealedWithoutReports(shard) {
		return ErrKeepersOff
	}
	return err
}

func (t *Tracker) pullReports(ctx context.Context, shard jobs.ShardID) error {
	cancelled, sealed := t.jobs.Store.UnarchivedOver(shard.Job)
	if cancelled || sealed {
		if keepers := t.ShardSummary(ctx, shard).GetKeepers(); len(keepers) > 0 {
			return t.pullArchived(ctx, shard, keepers)
		}
	}
	offline := t.awaitRecords(ctx, shard)
	stewards, enough := recordSources(shard, t.conn.Members())
	if offline > 0 && ctx.Err() == nil {
		if len(stewards) == 0 {
			return errOffline(ctx, offline)
		}
		if sleepers.MayWake(ctx) {
			t.waker.NoteOffline(unreachableText(offline))
		}
	}
	if err := t.jobs.PullFromFirst(ctx, stewards, enough, recordfetch.Reports(shard)); err != nil && ctx.Err() == nil {
		if sealed && jobs.KindOf(err) == jobs.Unavailable {
			return ErrKeepersOff
		}
		return fmt.Errorf("no steward of %s answers: %w", shard, err)
	}
	return context.Cause(ctx)
}

// ErrKeepersOff means that the units of an ended job cannot be read now.
var ErrKeepersOff = records.ErrKeepersOff

// pullArchived asks a shard's keepers, and then the stewards that have its tally. Those refuse if they lack reports, whereas any
// other steward would send the part that it has.
func (t *Tracker) pullArchived(ctx context.Context, shard jobs.ShardID, keepers [][]byte) error {
	const enough = 2 // One may have lost its disk.
	members := t.conn.Members()
	err := t.jobs.PullFromFirst(ctx, records.Keepers(keepers, members), enough, recordfetch.Reports(shard))
	for _, m := range peer.Stewards(shard, members) {
		if err == nil {
			break
		}
		if reply, askErr := t.Summary(ctx, shard, m); askErr == nil && len(reply.GetKeepers()) > 0 {
			err = t.jobs.Pull(ctx, m, recordfetch.Reports(shard))
		}
	}
	if jobs.KindOf(err) == jobs.Unavailable {
		err = ErrKeepersOff
	}
	return cmp.Or(context.Cause(ctx), err)
}

// isSealedWithoutReports detects stewards that have never had a shard's reports. An original is sealed only after its units have run.
func (t *Tracker) isSealedWithoutReports(shard jobs.ShardID) bool {
	job, err := t.jobs.Store.Job(shard.Job)
	_, sealed := t.jobs.Store.UnarchivedOver(shard.Job)
	return sealed && err == nil && job.Manifest.Rerun == nil && !slices.Contains(t.jobs.Store.OwnShards(), shard)
}

// awaitRecords wakes the PCs that keep reports of a shard which its stewards lack, and waits for those reports. It returns the
// number of finished units whose reports are still missing.
func (t *Tracker) awaitRecords(ctx context.Context, shard jobs.ShardID) (offline uint64) {
	complete := func() bool {
		offline = t.standing(ctx, shard).reply.GetOffline()
		return offline == 0
	}
	if t.conn.DataOffline() && !complete() {
		t.waker.WakeUntil(ctx, sleepers.Goal{Shard: shard, Kind: sleepers.Records}, nil, complete)
	}
	return offline
}

// RequireRecords wakes the PCs that keep reports of some jobs which their stewards lack. It fails if any reports stay missing.
func (t *Tracker) RequireRecords(ctx context.Context, list ...records.Job) error {
	var offline uint64
	for _, job := range list {
		for _, shard := range shardsOf(job, 0, job.Manifest.Units) {
			offline += t.awaitRecords(ctx, shard)
		}
	}
	if offline == 0 || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return errOffline(ctx, offline)
}

// errOffline explains that the reports of finished units are on absent PCs.
func errOffline(ctx context.Context, units uint64) error {
	if !sleepers.MayWake(ctx) {
		return jobs.Errorf(jobs.Unavailable, "%s", offlineText(units))
	}
	return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "%s", unreachableText(units)),
		"gridctl results --wait waits for them; with the policy key wake, a PC that no packet reaches wakes by its timer within an hour")
}

func offlineText(units uint64) string {
	return fmt.Sprintf("the results of %s are on PCs that are asleep or off", program.Count(units, "finished unit"))
}

func unreachableText(units uint64) string {
	return offlineText(units) + ", and the grid cannot wake them now; try again when they are on"
}

// OfflineKeepers returns the absent PCs that claim to have seen units of a job finished. The coordinator names them only to an
// operator.
func (t *Tracker) OfflineKeepers(ctx context.Context, job records.Job) (keepers []jobs.AgentID) {
	for _, shard := range shardsOf(job, 0, job.Manifest.Units) {
		for _, raw := range t.offlineSummary(ctx, shard).GetOfflineKeepers() {
			if id, err := jobs.KeyIDFromBytes(raw); err == nil && !slices.Contains(keepers, id) {
				keepers = append(keepers, id)
			}
		}
	}
	return keepers
}

// offlineSummary returns a shard's counts according to the notices of absent PCs, or nil if there are none.
func (t *Tracker) offlineSummary(ctx context.Context, shard jobs.ShardID) *gridv1.SummaryReply {
	if !t.conn.DataOffline() {
		return nil
	}
	reply, err := t.conn.AskCoordinator(ctx, "progress", gridv1.NewNightClient, gridv1.NightClient.Progress, &gridv1.SummaryRequest{Shard: records.ShardToProto(shard)})
	if err != nil {
		return nil // The shard's state stays unknown.
	}
	return reply
}

// drainedAgents returns the agents that could keep records and blobs if they were not draining, ranked for a key. They take
// nothing new, but still serve what they have.
func drainedAgents(key []byte, members []peer.Member) []peer.Member {
	var drained []peer.Member
	for _, m := range members {
		if m.Draining {
			m.Draining = false
			drained = append(drained, m)
		}
	}
	drained = peer.Rank(key, drained, len(drained))
	for i := range drained {
		drained[i].Draining = true
	}
	return drained
}

// recordSources returns whom to ask about a shard, and how many answers are enough. Those are two of its stewards. A pool without
// stewards has all its drained agents asked, because any of them may have been the last steward.
func recordSources(shard jobs.ShardID, members []peer.Member) (from []peer.Member, enough int) {
	if connection.HasStewards(members) {
		return peer.Stewards(shard, members), 2
	}
	from = drainedAgents(shard.Job[:], members)
	return from, len(from)
}
