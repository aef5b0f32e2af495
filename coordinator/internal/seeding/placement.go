package seeding

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/batch"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/record"
)

// maxForwarding bounds the blobs of a job that agents are copying to each other at a time.
const maxForwarding = 16

// Holders stores blobs at the members that should hold them. *blobs.Client implements it.
type Holders interface {
	Forward(ctx context.Context, job jobs.JobID, b jobs.Blob, members []peer.Member, o blobs.Forwarding) ([]record.Envelope, error)
}

// placement is one attempt to give a job's blobs to their holders.
type placement struct {
	seeder  *Seeder
	job     jobs.JobID
	state   *handOver
	perUnit map[jobs.Blob]bool
}

// placeAll stops at the first error, and returns the number of blobs that have their holders. The next blob leaves the coordinator
// while the agents still copy the earlier ones.
func (p *placement) placeAll(ctx context.Context, list []jobs.Blob) (int, error) {
	forwarding, ctx := errgroup.WithContext(ctx)
	forwarding.SetLimit(maxForwarding)
	var placed atomic.Int64
	_, err := batch.Transfer(ctx, list, func(_ context.Context, b jobs.Blob) error {
		sent := make(chan struct{}, 1)
		markSent := func() {
			await.Wake(sent)
		}
		forwarding.Go(func() error {
			err := p.place(ctx, b, markSent)
			if err == nil {
				placed.Add(1)
				markSent()
			}
			return err
		})
		select {
		case <-sent:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	})
	err = cmp.Or(forwarding.Wait(), err)
	return int(placed.Load()), err
}

func (p *placement) place(ctx context.Context, b jobs.Blob, sent func()) error {
	o := blobs.Forwarding{Source: p.downloader(ctx, b, sent), Sent: sent, Urgent: !p.perUnit[b]}
	_, err := p.seeder.o.Holders.Forward(ctx, p.job, b, p.seeder.o.Members(), o) // Owners come and go during a long hand-over.
	return err
}

// download is an agent's fetch of a blob for one of its units, before the blob has holders.
type download struct {
	ended chan struct{}
	agent jobs.AgentID // zero if it failed; read it only after the end
}

// watchDownloads lets Seeder.Reading record the downloads of some blobs, until stop is called.
func (p *placement) watchDownloads(list []jobs.Blob) (stop func()) {
	set := func(downloads map[jobs.Digest]*download) {
		p.seeder.mu.Lock()
		defer p.seeder.mu.Unlock()
		p.state.downloads = downloads
	}
	downloads := make(map[jobs.Digest]*download, len(list))
	for _, b := range list {
		downloads[b.Digest] = nil
	}
	set(downloads)
	return func() { set(nil) }
}

// downloader returns the agent that has fetched a blob from the coordinator, or zero. If a download is under way, it calls sent
// and waits for as long as a PC in use may need. A slower download continues, but the blob's holders no longer wait for it.
func (p *placement) downloader(ctx context.Context, b jobs.Blob, sent func()) jobs.AgentID {
	p.seeder.mu.Lock()
	d := p.state.downloads[b.Digest]
	delete(p.state.downloads, b.Digest)
	p.seeder.mu.Unlock()
	if d != nil {
		sent()
		select {
		case <-d.ended:
			return d.agent
		case <-time.After(time.Minute + blobs.Patience(b.Size)):
		case <-ctx.Done():
		}
	}
	return jobs.AgentID{}
}

// Reading implements blobs.ReadObserver. An agent that fetches a blob ahead of its placement becomes the source of its replicas.
func (s *Seeder) Reading(caller identity.Caller, job jobs.JobID, digest jobs.Digest) (done func(error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.state[job]
	if h == nil || caller.Role != peer.Agent {
		return func(error) {}
	}
	if earlier, waits := h.downloads[digest]; !waits || earlier != nil && !earlier.hasFailed() {
		return func(error) {}
	}
	d := &download{ended: make(chan struct{})}
	h.downloads[digest] = d
	return func(err error) {
		if err == nil {
			d.agent = caller.ID
		}
		close(d.ended)
	}
}

func (d *download) hasFailed() bool {
	select {
	case <-d.ended:
		return d.agent.IsZero()
	default:
		return false
	}
}
