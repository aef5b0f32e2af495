package checkpoints

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/link"
	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/internal/workertest"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// fixture is a manager whose agent has leased unit 0 of a job.
type fixture struct {
	*Manager
	agent *workertest.Agent
	shard *Shard
	unit  lease.Unit
}

func newFixture(t *testing.T) *fixture {
	a := workertest.New(t)
	stewards := link.NewStewards(link.Options{Self: a.Self.ID(), Members: a.Members, Log: a.Log})
	f := &fixture{agent: a, Manager: New(Options{
		Self: a.Self.ID(), Key: a.Self.Key, Chain: a.Chain, Scratch: t.TempDir(), Store: a.Store, Dir: a.Dir, Disk: a.Disk.Err,
		Replicator: blobs.NewClient(a.Dir, nil, a.Self.Key), OnStored: func(records.Job, int64) {}, Stewards: stewards, Loop: loop.New(), Log: a.Log,
	})}
	job := a.Submit("alice", 1000)
	id := jobs.ShardID{Job: job.ID}
	f.shard = &Shard{ID: id, Job: job, Runtime: "r", Link: stewards.New(id, job.Manifest)}
	f.shard.Leases = lease.NewTable(job.Manifest, 0, f.shard.ForgetOffers)
	f.OpenShard(f.shard, time.Now())
	f.shard.Leases.Accept([]*gridv1.Run{{Count: 1}}, time.Now())
	f.unit = f.shard.Leases.Take(1)[0]
	return f
}

func (f *fixture) id(unit uint64) jobs.UnitID { return jobs.UnitID{Job: f.shard.ID.Job, Unit: unit} }

func (f *fixture) note(unit, sequence uint64) *records.Note {
	c := &record.Checkpoint{Job: f.shard.ID.Job, Unit: unit, Sequence: sequence, Runtime: "r", Parts: []jobs.Blob{{Digest: jobs.Digest{1}, Size: 3}}}
	n, err := records.NewNote(c, nil, f.agent.Self.Key, f.agent.Chain())
	f.agent.Must(err)
	return n
}

func (f *fixture) setOwn(unit uint64, notes ...*records.Note) {
	f.own[f.id(unit)] = &saved{shard: f.shard.ID, notes: notes}
}

// checkpoint writes a checkpoint's file, as the executor does.
func (f *fixture) checkpoint(sequence uint64, size int) executor.Checkpoint {
	data := slices.Repeat([]byte{byte(sequence)}, size)
	file := executor.CheckpointFile{Blob: jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(size)}}
	file.Path = filepath.Join(f.o.Scratch, file.Blob.Digest.String())
	f.agent.Must(os.WriteFile(file.Path, data, 0o600))
	return executor.Checkpoint{Sequence: sequence, CPU: time.Duration(sequence) * time.Minute, Files: []executor.CheckpointFile{file}}
}

func (f *fixture) unitsOnDisk() (units []uint64) {
	notes, err := f.agent.Store.Notes()
	f.agent.Must(err)
	for _, n := range notes {
		units = append(units, n.Unit)
	}
	return units
}

func sequences(notes []*records.Note) (list []uint64) {
	for _, n := range notes {
		list = append(list, n.Sequence)
	}
	return list
}

func TestNewestCheckpointsAreKeptAndSurviveARestart(t *testing.T) {
	f := newFixture(t)
	sv := f.NewSaver(f.shard, f.unit)
	for sequence := range uint64(3) {
		sv.save(f.checkpoint(sequence+1, 10))
		f.o.Loop.Drain()
	}
	sv.Close()
	restarted := New(f.o)
	restarted.Load()
	files, err := os.ReadDir(f.o.Scratch)
	if got := sequences(restarted.own[f.id(0)].notes); !slices.Equal(got, []uint64{3, 2}) || !f.shard.Link.Changed() || err != nil || len(files) > 0 {
		t.Errorf("checkpoints %v are kept; the steward gets them: %v; scratch files: %v, %v", got, f.shard.Link.Changed(), files, err)
	}
}

func TestLostTimeWaitsForTheCheckpointBeingStored(t *testing.T) {
	f := newFixture(t)
	sv := f.NewSaver(f.shard, f.unit)
	c := f.checkpoint(2, 10)
	sv.writer.current = &c
	var lost []record.LostRun
	sv.Interrupted(3*time.Minute, time.Now(), func(r record.LostRun, _ time.Time) { lost = append(lost, r) })
	sv.storeAll(&c)(time.Now())
	if len(lost) != 1 || lost[0].Kept != 2*time.Minute || lost[0].CPU != 3*time.Minute {
		t.Errorf("reported %+v", lost)
	}
}

func TestOffersAreBounded(t *testing.T) {
	f := newFixture(t)
	f.setOwn(0, f.note(0, 1))
	reply := &gridv1.ExchangeReply{Settled: []uint64{0, 5, 1 << 60}, Checkpoints: []*gridv1.Record{nil, {}, f.note(0, record.MaxSequence).ToProto()}}
	for sequence := range uint64(30) {
		reply.Checkpoints = append(reply.Checkpoints, f.note(sequence%3, sequence).ToProto())
	}
	f.Receive(f.shard, reply, time.Now())
	if got := sequences(f.shard.offered[0]); len(f.shard.offered) != 1 || !slices.Equal(got, []uint64{0, 3}) || len(f.toDelete) > 0 {
		t.Errorf("%d units have offers, the leased one %v; %v are deleted", len(f.shard.offered), got, f.toDelete)
	}
	f.shard.Leases.Release(lease.In(lease.All), lease.Revoked, time.Now())
	if f.Receive(f.shard, reply, time.Now()); f.shard.HasOffers() || len(f.toDelete) != 1 {
		t.Errorf("after the release, offers: %v; %v are deleted", f.shard.HasOffers(), f.toDelete)
	}
}

func TestAnnouncements(t *testing.T) {
	f := newFixture(t)
	a, b, now := jobs.AgentID{1}, jobs.AgentID{2}, time.Now()
	expect := func(when string, to jobs.AgentID, at time.Time, want int) func(time.Time) {
		t.Helper()
		req := &gridv1.ExchangeRequest{}
		confirm := f.Announce(req, f.shard, to, at)
		if len(req.GetCheckpoints()) != want {
			t.Errorf("%s: %d references, expected %d", when, len(req.GetCheckpoints()), want)
		}
		return confirm
	}
	f.setOwn(3, f.note(3, 1))
	expect("at first", a, now, 1)
	expect("without an answer", a, now, 1)(now)
	expect("after an answer", a, now.Add(reannounceAfter-1), 0)
	expect("to another steward", b, now, 1)
	expect("after a possible restart", a, now.Add(reannounceAfter), 1)
	f.own[f.id(3)].notes = []*records.Note{f.note(3, 2)}
	expect("with a newer checkpoint", a, now, 1)
	for unit := range uint64(steward.MaxNotes) {
		f.setOwn(100+unit, f.note(100+unit, 1))
	}
	expect("with very many", a, now, steward.MaxNotes/generations)
}

func TestDiscardedCheckpointsAreWithdrawnFromBothStewards(t *testing.T) {
	f := newFixture(t)
	sv, now := f.NewSaver(f.shard, f.unit), time.Now()
	f.record(sv, []*records.Note{f.note(0, 1)})
	sv.Discard()
	if next := f.NewSaver(f.shard, f.unit); len(next.candidates) > 0 {
		t.Errorf("the next run resumes from %v", sequences(next.candidates))
	}
	for _, toBackup := range []bool{false, true} {
		for i, want := range [][]uint64{{0}, {0}, nil} {
			req := &gridv1.ExchangeRequest{Aside: toBackup}
			confirm := f.Announce(req, f.shard, jobs.AgentID{1}, now)
			if len(req.GetCheckpoints()) > 0 || !slices.Equal(req.GetDiscardedCheckpoints(), want) {
				t.Errorf("request %d with toBackup=%v is %v", i, toBackup, req)
			}
			if i > 0 { // The first request gets no answer.
				confirm(now)
			}
		}
	}
	if f.record(sv, []*records.Note{f.note(0, 2)}); f.own[f.id(0)] != nil {
		t.Error("a checkpoint that was still being stored is kept")
	}
}

func TestCandidatesAreTriedNewestFirst(t *testing.T) {
	f := newFixture(t)
	foreign := f.note(0, 99)
	foreign.Runtime = "another"
	f.shard.offered = map[uint64][]*records.Note{0: {f.note(0, 3), f.note(0, 5), foreign}}
	f.setOwn(0, f.note(0, 4), f.note(0, 3))
	sv := f.NewSaver(f.shard, f.unit)
	if got := sequences(sv.candidates); !slices.Equal(got, []uint64{5, 4, 3}) || sv.lastSequence != 99 {
		t.Errorf("it tries %v, and continues after sequence %d", got, sv.lastSequence)
	}
	if len(f.unannounced(f.shard, jobs.AgentID{1}, time.Now())) > 0 {
		t.Error("superseded checkpoints are announced")
	}
	if f.record(sv, []*records.Note{f.note(0, 100)}); len(f.unannounced(f.shard, jobs.AgentID{1}, time.Now())) != 1 {
		t.Error("the next checkpoint is not announced")
	}
}

func TestSupersededCheckpointsEndWithTheLease(t *testing.T) {
	f := newFixture(t)
	f.shard.offered = map[uint64][]*records.Note{0: {f.note(0, 5)}}
	f.setOwn(0, f.note(0, 4))
	f.NewSaver(f.shard, f.unit)
	f.Step(time.Now())
	whileLeased := len(f.own)
	f.shard.Leases.Release(lease.In(lease.All), lease.Revoked, time.Now())
	f.Step(time.Now())
	if f.o.Loop.Drain(); whileLeased != 1 || len(f.own) != 0 {
		t.Errorf("%d units have checkpoints under the lease, and %d after it", whileLeased, len(f.own))
	}
}

func TestCheckpointAfterTheResultIsIgnored(t *testing.T) {
	f := newFixture(t)
	sv, first := f.NewSaver(f.shard, f.unit), f.note(0, 1)
	f.record(sv, []*records.Note{first})
	sv.Finished()
	if f.record(sv, []*records.Note{f.note(0, 2), first}); len(f.toDelete) > 0 || f.own[f.id(0)].notes[0] != first {
		t.Errorf("%v are deleted, and %v are kept", f.toDelete, sequences(f.own[f.id(0)].notes))
	}
}

func TestShutdownStoresOnlySmallParts(t *testing.T) {
	f := newFixture(t)
	sv := f.NewSaver(f.shard, f.unit)
	f.CancelTransfers()
	for size, stored := range map[int]bool{1 << 10: true, smallPart + 1: false} {
		part := f.checkpoint(1, size).Files[0]
		if _, err := sv.storeLocally(part); (err == nil) != stored || f.o.Dir.Has(part.Blob.Digest) != stored {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

func TestDeletionIsRetriedAfterAFullDisk(t *testing.T) {
	f := newFixture(t)
	save := func(unit, sequence uint64) {
		f.setOwn(unit, f.note(unit, sequence))
		f.agent.Must(f.agent.Store.SaveNotes(f.id(unit), f.own[f.id(unit)].notes...))
	}
	save(3, 1)
	save(4, 1)
	f.agent.DiskFull.Store(true)
	f.CloseShard(f.shard)
	f.Step(time.Now())
	if f.o.Loop.Drain(); len(f.unitsOnDisk()) != 2 {
		t.Fatalf("a full disk has references of %v", f.unitsOnDisk())
	}
	f.agent.DiskFull.Store(false)
	f.agent.Disk.Recover(f.agent.Store.Probe)
	save(4, 2)
	f.RetryDeletions()
	if f.o.Loop.Drain(); !slices.Equal(f.unitsOnDisk(), []uint64{4}) {
		t.Errorf("references of %v are left, expected only the new one of unit 4", f.unitsOnDisk())
	}
}

func TestCheckpointsOutliveAnExpiryUntilItIsConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		sv := f.NewSaver(f.shard, f.unit)
		sv.save(f.checkpoint(1, 10))
		f.o.Loop.Drain()
		sv.Close()
		time.Sleep(55 * 24 * time.Hour)
		f.CloseShard(f.shard)
		restarted := New(f.o)
		restarted.Load()
		runFor := func(d time.Duration, managers ...*Manager) {
			for range d / records.SweepEvery {
				time.Sleep(records.SweepEvery)
				_, _, err := f.agent.Store.Sweep(time.Now())
				f.agent.Must(err)
				for _, m := range managers {
					m.Step(time.Now())
				}
				f.o.Loop.Drain()
			}
		}
		if runFor(23*time.Hour, f.Manager, restarted); len(f.unitsOnDisk()) != 1 {
			t.Error("the checkpoint is deleted although the date may be wrong")
		}
		if runFor(3*time.Hour, restarted); len(f.unitsOnDisk()) != 0 {
			t.Error("the checkpoint of an expired job stays")
		}
	})
}
