package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// The jobs of all tests. Their names give their state.
var (
	liveJob      = jobs.JobID{1}
	otherLiveJob = jobs.JobID{2}
	cancelledJob = jobs.JobID{3}
	sealedJob    = jobs.JobID{4}
	expiredJob   = jobs.JobID{5}
	fetchedJob   = jobs.JobID{6} // live, and the submitter has all its blobs
	doubtfulJob  = jobs.JobID{7} // expired by a clock that may be wrong
)

type fakeJobs struct{}

func (fakeJobs) Over(id jobs.JobID) (bool, bool) { return id == cancelledJob, id == sealedJob }

func (fakeJobs) Expired(id jobs.JobID) bool                { return id == expiredJob || id == doubtfulJob }
func (fakeJobs) MayReturn(id jobs.JobID) bool              { return id == doubtfulJob }
func (fakeJobs) Fetched(id jobs.JobID, _ jobs.Digest) bool { return id == fetchedJob }

func (fakeJobs) Runnable(id jobs.JobID) error {
	if id == liveJob || id == otherLiveJob || id == fetchedJob {
		return nil
	}
	return errors.New("not runnable")
}

var policy = Policy{Jobs: fakeJobs{}}

// fakePool is agents with stores in memory. A call to a peer takes a millisecond, so tests run in a synctest bubble.
type fakePool struct {
	members []peer.Member
	agents  map[jobs.AgentID]*fakeAgent
	content map[jobs.Digest][]byte
}

// fakeAgent is one agent's store and transport.
type fakeAgent struct {
	*blobs.Dir
	pool  *fakePool
	id    jobs.AgentID
	busy  []jobs.JobID
	hangs bool
}

func newPool(t testing.TB, size int) *fakePool {
	p := &fakePool{agents: map[jobs.AgentID]*fakeAgent{}, content: map[jobs.Digest][]byte{}}
	for i := range size {
		id := jobs.AgentID{byte(i + 1)}
		p.members = append(p.members, peer.Member{ID: id, Role: peer.Agent, Class: peer.Office, Reachable: true})
		p.agents[id] = &fakeAgent{Dir: blobstest.NewStore(t, 0), pool: p, id: id}
	}
	return p
}

func (p *fakePool) blob(name any) jobs.Blob {
	data := fmt.Append(nil, "blob ", name)
	p.content[jobs.DigestOf(data)] = data
	return jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}
}

// ranked returns all agents in the order of placement for a blob.
func (p *fakePool) ranked(b jobs.Blob) (list []*fakeAgent) {
	for _, m := range peer.Holders(b.Digest, p.members, len(p.members)) {
		list = append(list, p.agents[m.ID])
	}
	return list
}

func (p *fakePool) holders(job jobs.JobID, b jobs.Blob) (ids agents) {
	for _, m := range p.members {
		if p.agents[m.ID].Holds(job, b.Digest) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func (a *fakeAgent) store(c blobs.Claim, b jobs.Blob) error {
	return a.Put(c, b, bytes.NewReader(a.pool.content[b.Digest]))
}

func (a *fakeAgent) replicator() Replicator {
	members := func() []peer.Member { return slices.Clone(a.pool.members) }
	env := Env{Self: a.id, Members: members, Policy: policy, Local: a, Peers: a, Health: &peer.Health{}, Log: slog.New(slog.DiscardHandler)}
	return Replicator{Env: env, Budget: &Budget{Rate: 1 << 20}}
}

func (a *fakeAgent) janitor() *Janitor {
	return NewJanitor(JanitorOptions{
		Replicator: a.replicator(), Store: a, Busy: func() []jobs.JobID { return a.busy },
		DiskError: func() error { return nil }, ConfirmedTime: func(now time.Time) time.Time { return now },
	})
}

// fakeRecords knows of no absent agents, and discards what it is given.
type fakeRecords struct{ Records }

func (fakeRecords) SeenLately(jobs.AgentID, time.Time) bool                  { return false }
func (fakeRecords) SetUnavailable(jobs.ShardID, map[jobs.Digest]bool) uint64 { return 0 }
func (fakeRecords) AddReceipts(jobs.Digest, []record.Envelope) ([]record.Envelope, error) {
	return nil, nil
}

// repairer returns a Repairer that sees the whole pool, and tracks no shard yet.
func (a *fakeAgent) repairer() *Repairer {
	r := NewRepairer(RepairerOptions{
		Replicator: a.replicator(), Records: fakeRecords{}, IsRevoked: func(jobs.AgentID) bool { return false },
		Checkpoints: func(jobs.ShardID) map[*records.Note]bool { return nil },
	})
	boots := map[jobs.AgentID]uint64{}
	for _, m := range a.pool.members {
		boots[m.ID] = 1
	}
	r.pool.update(r.eligible(), nil, boots)
	return r
}

// shardWith returns a shard of one blob.
func shardWith(s Set, holders agents) *shardState {
	b := &blobState{Set: s, holders: holders, reports: []jobs.Digest{{1}}}
	return &shardState{job: s.Claim.Job, blobs: map[jobs.Digest]*blobState{s.digest(): b}}
}

func (a *fakeAgent) Scrub(ctx context.Context, d jobs.Digest) error { return a.Verify(ctx, d) }

func (a *fakeAgent) Have(ctx context.Context, job jobs.JobID, list []jobs.Blob, at peer.Member) (have []bool, err error) {
	other, latency := a.pool.agents[at.ID], time.Millisecond
	if other.hangs {
		latency = 20 * time.Second
	}
	for _, b := range list {
		have = append(have, other.Vouches(job, b.Digest))
	}
	select {
	case <-ctx.Done():
	case <-time.After(latency):
	}
	if other.hangs || ctx.Err() != nil {
		return nil, context.DeadlineExceeded
	}
	return have, nil
}

func (a *fakeAgent) Fetch(ctx context.Context, c blobs.Claim, b jobs.Blob, from []peer.Member) error {
	_, err := a.Pass(ctx, c, b, from, peer.Member{ID: a.id})
	return err
}

func (a *fakeAgent) Pass(_ context.Context, c blobs.Claim, b jobs.Blob, from []peer.Member, to peer.Member, _ ...jobs.Digest) (record.Envelope, error) {
	if holders := a.pool.holders(c.Job, b); !holders.has(a.id) && !slices.ContainsFunc(from, holders.hasMember) {
		return record.Envelope{}, jobs.Errorf(jobs.NotFound, "no source has the blob")
	}
	return record.Envelope{}, a.pool.agents[to.ID].store(c, b)
}

func (a *fakeAgent) Place(ctx context.Context, c blobs.Claim, b jobs.Blob, members []peer.Member) (receipts []record.Envelope, err error) {
	for _, m := range (Set{c, []jobs.Blob{b}}).placement(members, policy.Need(blobs.Claim{Job: liveJob, Kind: c.Kind}, b.Digest).Replicas) {
		receipt, err := a.Pass(ctx, c, b, nil, m)
		if err != nil {
			return nil, err
		}
		receipts = append(receipts, receipt)
	}
	return receipts, nil
}

func (a *fakeAgent) PlaceCheckpoint(ctx context.Context, p blobs.Parts, members []peer.Member) (receipts []record.Envelope, err error) {
	for _, b := range p.Blobs {
		if receipts, err = a.Place(ctx, checkpointSet(a.id, p.Unit, nil).Claim, b, members); err != nil {
			break
		}
	}
	return receipts, err
}

func (a *fakeAgent) Release(_ context.Context, job jobs.JobID, units []uint64, at []peer.Member) (err error) {
	for _, m := range at {
		err = errors.Join(err, a.pool.agents[m.ID].Drop(func(_ jobs.Digest, c blobs.Claim) bool {
			return c.Job == job && c.Author == a.id && slices.Contains(units, c.Unit)
		}))
	}
	return err
}

func must(t interface{ Fatal(...any) }, errs ...error) {
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
