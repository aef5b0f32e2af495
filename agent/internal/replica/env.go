package replica

import (
	"context"
	"io"
	"log/slog"
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// Env is what all parts of this package need from the peer they run on.
type Env struct {
	Self    jobs.AgentID
	Members func() []peer.Member // returns a new slice that includes this peer
	Policy  Policy
	Local   LocalReader
	Peers   Transport
	Health  *peer.Health
	Log     *slog.Logger
}

// LocalReader reads the local blob store. *blobs.Dir implements it.
type LocalReader interface {
	Entries() []blobs.Entry
	Vouches(job jobs.JobID, d jobs.Digest) bool
	Open(d jobs.Digest) (io.ReadCloser, int64, error)
}

// Transport moves blobs between peers. *blobs.Client implements it.
type Transport interface {
	Have(ctx context.Context, job jobs.JobID, list []jobs.Blob, at peer.Member) ([]bool, error)
	Fetch(ctx context.Context, claim blobs.Claim, b jobs.Blob, from []peer.Member) error
	Pass(ctx context.Context, claim blobs.Claim, b jobs.Blob, from []peer.Member, to peer.Member, keep ...jobs.Digest) (record.Envelope, error)
	Place(ctx context.Context, claim blobs.Claim, b jobs.Blob, members []peer.Member) ([]record.Envelope, error)
	PlaceCheckpoint(ctx context.Context, p blobs.Parts, members []peer.Member) ([]record.Envelope, error)
	Release(ctx context.Context, job jobs.JobID, units []uint64, at []peer.Member) error
}

func (e Env) isSelf(m peer.Member) bool { return m.ID == e.Self }

// eligible returns the online agents that accept blobs.
func (e Env) eligible() []peer.Member {
	return slices.DeleteFunc(e.Members(), func(m peer.Member) bool { return !m.Eligible() })
}

// fetch stores a blob locally, from any peer that has it. The known holders are preferred.
func (e Env) fetch(ctx context.Context, claim blobs.Claim, b jobs.Blob, known ...jobs.AgentID) error {
	return e.Peers.Fetch(ctx, claim, b, peer.Sources(e.Self, b.Digest, e.Members(), known...))
}
