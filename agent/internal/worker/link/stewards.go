package link

import (
	"context"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// LocalSteward is the steward on this agent, which is called without the network.
type LocalSteward interface {
	Local(*gridv1.ExchangeRequest) (*gridv1.ExchangeReply, error)
}

// Options describe how an agent reaches stewards.
type Options struct {
	Self    jobs.AgentID
	Members func() []peer.Member
	Dial    func(address string, id jobs.AgentID) (grpc.ClientConnInterface, error)
	Local   LocalSteward
	Store   *records.Store
	Lease   steward.Lease
	Log     *slog.Logger
	// Check has a shard's stewards probed, and must not block. It is optional.
	Check func(jobs.ShardID)
}

// Stewards finds and calls the stewards of all shards. Background tasks may read its Options and call Exchange and
// SendManifests; everything else belongs to the worker's goroutine.
type Stewards struct {
	Options
	places   peer.Places
	idle     census
	timeouts timeouts
}

// NewStewards returns a Stewards.
func NewStewards(o Options) *Stewards {
	o.Lease = o.Lease.OrDefault()
	if o.Check == nil {
		o.Check = func(jobs.ShardID) {}
	}
	return &Stewards{Options: o, timeouts: timeouts{slowAt: map[jobs.AgentID]time.Time{}}}
}

// Of returns a shard's current stewards, in order of preference.
func (s *Stewards) Of(shard jobs.ShardID) []peer.Member {
	s.places.See(s.Members())
	return s.places.Stewards(shard)
}

// Exchange makes one call. If the steward does not know the job, Exchange sends the manifest and calls again.
func (s *Stewards) Exchange(ctx context.Context, to peer.Member, req *gridv1.ExchangeRequest) (*gridv1.ExchangeReply, error) {
	if to.ID == s.Self {
		return s.Local.Local(req)
	}
	conn, err := s.Dial(to.Address, to.ID)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeouts.of(to.ID))
	defer cancel()
	client, began := gridv1.NewStewardClient(conn), time.Now()
	check := func() {
		if scope, err := records.ScopeFromProto(req.GetShard()); err == nil { // Otherwise the steward refuses the request.
			s.Check(scope.Shard)
		}
	}
	overdue := time.AfterFunc(checkAfter, check)
	reply, err := client.Exchange(ctx, req)
	if overdue.Stop() && jobs.KindOf(err) == jobs.Unavailable {
		check()
	}
	if err == nil {
		s.timeouts.recordAnswer(to.ID, time.Since(began))
	}
	if jobs.KindOf(err) != jobs.NotFound {
		return reply, err
	}
	s.Log.Info("sending manifests to a steward that does not know a job", "steward", to.ID)
	if err := s.SendManifests(ctx, conn); err != nil {
		return nil, err
	}
	return client.Exchange(ctx, req)
}

// SendManifests gives a steward the jobs that it lacks.
func (s *Stewards) SendManifests(ctx context.Context, conn grpc.ClientConnInterface) error {
	_, err := s.Store.Sync(ctx, conn, records.Scope{}, records.Offering)
	return err
}
