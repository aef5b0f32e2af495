package rpc

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"idlegrid/jobs"
)

// Before its handshake, a caller is known only by its address. One address can stand for a terminal server, a NAT or an IPv6
// office, so connections beyond its share wait in a queue. A queued connection costs a socket and a goroutine.
const (
	maxHandshakes       = 128 // at once; the others wait in the system's queue
	maxHandshakesByHost = 16
	maxQueued           = 1024
	maxQueuedByHost     = 512
	// queueTimeout is shorter than the silence after which gridctl takes a peer to be off.
	queueTimeout = 4 * time.Second
)

// handshakes limits the TLS handshakes in progress.
type handshakes struct {
	total  *semaphore.Weighted
	queued limits

	mu    sync.Mutex // guards hosts
	hosts map[string]*hostShare
}

// hostShare exists while a host has connections in a handshake or in the queue.
type hostShare struct {
	slots *semaphore.Weighted
	users int
}

func newHandshakes() *handshakes {
	return &handshakes{total: semaphore.NewWeighted(maxHandshakes), queued: limits{held: map[string]int{}}, hosts: map[string]*hostShare{}}
}

// enter waits until a host may begin another handshake. It takes over the slot of h.total with which the connection was accepted.
func (h *handshakes) enter(ctx context.Context, host string) (leave func(), err error) {
	slots := h.addUsers(host, 1)
	if !slots.TryAcquire(1) {
		h.total.Release(1) // A host's queue must not delay other hosts.
		if !h.queue(ctx, host, slots) {
			h.addUsers(host, -1)
			return nil, jobs.Errorf(jobs.Exhausted, "too many handshakes of %s", host)
		}
	}
	return func() {
		h.total.Release(1)
		slots.Release(1)
		h.addUsers(host, -1)
	}, nil
}

// queue acquires one of the host's slots and one of h.total, or neither.
func (h *handshakes) queue(ctx context.Context, host string, slots *semaphore.Weighted) bool {
	leave, full := h.queued.take(limit{"all", maxQueued}, limit{"host " + host, maxQueuedByHost})
	if full != "" {
		return false
	}
	defer leave()
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	if slots.Acquire(ctx, 1) != nil {
		return false
	}
	if h.total.Acquire(ctx, 1) != nil {
		slots.Release(1)
		return false
	}
	return true
}

func (h *handshakes) addUsers(host string, n int) *semaphore.Weighted {
	h.mu.Lock()
	defer h.mu.Unlock()
	share := h.hosts[host]
	if share == nil {
		share = &hostShare{slots: semaphore.NewWeighted(maxHandshakesByHost)}
		h.hosts[host] = share
	}
	if share.users += n; share.users == 0 {
		delete(h.hosts, host)
	}
	return share.slots
}
