package node

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/internal/wake"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// refreshNoticesEvery spaces the syncs that stewards request.
	refreshNoticesEvery = 15 * time.Second
	// A PC saves notices seldom, because it also saves them before it sleeps or stops. Other machines may be the only ones awake.
	saveNoticesOnPC     = 30 * time.Minute
	saveNoticesOnServer = time.Minute
	// maxNotified bounds the peers to which a PC sends its own notice. The others get it when they sync.
	maxNotified = 24
)

// night holds the parts of package wake that run on a node, and the state of suspension.
type night struct {
	Notices *wake.Board
	Waker   *wake.Waker

	staleNotices chan struct{} // requests a sync
	transitions  chan transition
	suspended    atomic.Bool
	stopDuties   func() // used only by Serve's goroutine
}

// noLAN is the LAN of a peer that sends no magic packets.
type noLAN struct{}

func (noLAN) Subnets() ([]netip.Prefix, error)       { return nil, nil }
func (noLAN) Broadcast(netip.AddrPort, []byte) error { return errors.ErrUnsupported }

// openNight requires the record store.
func (n *Node) openNight() (err error) {
	key := n.Identity().Key
	n.Notices, err = wake.OpenBoard(wake.BoardOptions{
		Key: key, Address: n.Address, Revocations: n.Revocations, Storage: n.Store, Log: n.log,
		Voucher: func() (identity.Voucher, []byte) {
			v := n.voucher()
			return identity.Voucher{Role: v.Role, Class: v.Class, NotAfter: v.NotAfter}, v.Signature
		},
		VerifyVoucher: func(v identity.Voucher, signature []byte) error {
			return n.verifyVoucher(v.Key, v.Role, v.Class, v.NotAfter, signature)
		},
	})
	n.Waker = wake.NewWaker(wake.WakerOptions{
		Board: n.Notices, Members: n.Members, LAN: cmp.Or[wake.LAN](n.o.Network.LAN, noLAN{}), Forwarded: n.o.WakeSubnets,
		Dial: n.Dialer.Conn, CallOnce: n.callOnce, Greeted: n.greeted, Report: n.reportWake, Log: n.log,
	})
	return err
}

func (n *Node) callOnce(address string, id jobs.AgentID, call func(grpc.ClientConnInterface) error) error {
	dialer := n.newDialer()
	defer dialer.Close()
	conn, err := dialer.Conn(address, id)
	if err != nil {
		return err
	}
	return call(conn)
}

// watchedRecords is the service of the records with Hooks.OnReportsRead.
type watchedRecords struct {
	*records.Service
	onReportsRead func()
}

func (s watchedRecords) Pull(req *gridv1.PullRequest, stream gridv1.Records_PullServer) error {
	role := rpc.Caller(stream.Context()).Role
	scope, err := records.ScopeFromProto(req.GetScope()) // The service reports the error.
	if err == nil && scope.Reports && (role == peer.Submitter || role == peer.Operator) && s.onReportsRead != nil {
		s.onReportsRead()
	}
	return s.Service.Pull(req, stream)
}

// greeted handles the call of a peer that has woken this machine. That peer may be the only one awake, so it is joined.
func (n *Node) greeted(ctx context.Context, address string) (waiting bool, _ error) {
	if n.suspended.Load() {
		return false, jobs.Errorf(jobs.Unavailable, "this machine has not resumed yet")
	}
	if n.hooks.OnGreeted != nil {
		waiting = n.hooks.OnGreeted()
	}
	if onItsOwnMachine(ctx, address) == nil { // Otherwise this peer finds the pool by the addresses that it knows.
		n.join(ctx, []string{address})
	}
	return waiting, nil
}

func (n *Node) reportWake(ctx context.Context, pc jobs.AgentID, answered bool) {
	var err error
	if n.o.ReportWake != nil {
		err = n.o.ReportWake(pc, answered)
	} else if coordinator, ok := n.Coordinator(); ok {
		err = n.callPeer(ctx, coordinator, func(ctx context.Context, conn grpc.ClientConnInterface) error {
			_, err := gridv1.NewInventoryClient(conn).ReportWake(ctx, &gridv1.ReportWakeRequest{Agent: pc[:], Answered: answered})
			return err
		})
	}
	if err != nil {
		n.log.Debug("cannot report whether a PC woke", "kind", jobs.KindOf(err))
	}
}

func (n *Node) callPeer(ctx context.Context, m peer.Member, call func(context.Context, grpc.ClientConnInterface) error) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	conn, err := n.Dialer.Conn(m.Address, m.ID)
	if err != nil {
		return err
	}
	return call(ctx, conn)
}

// keepNotices saves the notices periodically, and syncs them on request. A coordinator also publishes the subnets that it reaches.
func (n *Node) keepNotices(ctx context.Context) {
	saveEvery := saveNoticesOnServer
	if class := n.Identity().Caller().Class; class == peer.Office || class == peer.Laptop {
		saveEvery = saveNoticesOnPC
	}
	save := time.Tick(saveEvery)
	defer n.saveNotices()
	var refreshedAt time.Time
	for n.publishReach(); ; {
		select {
		case <-ctx.Done():
			return
		case <-save:
			n.publishReach()
			n.saveNotices()
		case <-n.staleNotices:
			if peers := n.bestInformed(); len(peers) > 0 && time.Since(refreshedAt) >= refreshNoticesEvery {
				refreshedAt = time.Now()
				n.syncNotices(ctx, peers[0])
			}
		}
	}
}

func (n *Node) saveNotices() {
	if n.Disk() != nil {
		return // They stay unsaved until the disk works again.
	}
	if err := n.Notices.Save(); err != nil {
		n.log.Warn("cannot save the sleep notices", "err", err)
	}
}

func (n *Node) publishReach() {
	if n.isAgent() {
		return
	}
	reach, err := n.Waker.Reach()
	if err == nil {
		_, err = n.Notices.Publish(wake.Content{Reach: reach})
	}
	if err != nil {
		n.log.Warn("cannot publish the subnets in which this coordinator wakes PCs", "err", err)
	}
}

// bestInformed returns the syncPeers: the coordinator, then the always-on agents, then the PCs, each in random order.
func (n *Node) bestInformed() []peer.Member {
	peers := n.syncPeers()
	slices.SortStableFunc(peers, func(a, b peer.Member) int { return cmp.Compare(a.Class, b.Class) })
	return peers
}

func (n *Node) syncNotices(ctx context.Context, with peer.Member) {
	if err := n.callPeer(ctx, with, n.Notices.Sync); err != nil && ctx.Err() == nil {
		n.log.Info("cannot sync the sleep notices", "peer", with.ID, "err", err)
	}
}

// RefreshNotices syncs the notices soon, with the peer that is most likely to have the newest. It does not block.
func (n *Node) RefreshNotices() { await.Wake(n.staleNotices) }

// PublishNotice replaces this peer's notice. If it has changed, PublishNotice sends it to peers until ctx ends.
func (n *Node) PublishNotice(ctx context.Context, content wake.Content) error {
	if changed, err := n.Notices.Publish(content); !changed {
		return err
	}
	n.SendNotice(ctx)
	return nil
}

// SendNotice sends this peer's notice to other peers, until ctx ends.
func (n *Node) SendNotice(ctx context.Context) {
	peers := n.bestInformed()
	var calls sync.WaitGroup
	for _, m := range peers[:min(len(peers), maxNotified)] {
		calls.Go(func() {
			if err := n.callPeer(ctx, m, n.Notices.SendOwn); err != nil {
				n.log.Debug("cannot send this machine's notice", "peer", m.ID, "err", err)
			}
		})
	}
	calls.Wait()
}

// HandOverReports offers the reports of shards to the agents that will steward them once this one is gone, and to the always-on
// agent that will once all PCs are. It returns when they have them, or ctx ends.
func (n *Node) HandOverReports(ctx context.Context, shards []jobs.ShardID) {
	others := n.others()
	servers := slices.DeleteFunc(slices.Clone(others), func(m peer.Member) bool { return m.Class != peer.AlwaysOn })
	byPeer := map[peer.Member][]jobs.ShardID{}
	for _, shard := range shards {
		heirs := peer.Stewards(shard, others)
		if server := peer.Stewards(shard, servers); len(server) > 0 && !slices.Contains(heirs, server[0]) {
			heirs = append(heirs, server[0])
		}
		for _, m := range heirs {
			byPeer[m] = append(byPeer[m], shard)
		}
	}
	var calls sync.WaitGroup
	for m, list := range byPeer {
		calls.Go(func() {
			for _, shard := range list {
				if _, err := n.sync(ctx, m, errand{records.Scope{Shard: shard, Reports: true}, records.Offering}); err != nil {
					n.log.Debug("cannot hand reports over", "peer", m.ID, "err", err)
					return
				}
			}
		})
	}
	calls.Wait()
}

// WakeForJob wakes PCs to take a job, unless an agent is awake that can be its steward. open is the number of open units of a job
// that has started, and 0 for a new job.
func (n *Node) WakeForJob(job records.Job, open uint64) {
	if !slices.ContainsFunc(n.Members(), peer.Member.Eligible) {
		n.Waker.Wake(wake.Need{Job: job.ID, Manifest: job.Manifest, Purpose: wake.TakeJob, Work: wake.Work{Waiting: open}})
	}
}

// WakeForReading wakes the PCs that keep a job's reports and, if files is set, its other data. holders may name the PCs that
// have the only file that is needed. It returns how many PCs are on their way.
func (n *Node) WakeForReading(job records.Job, files bool, holders []jobs.AgentID) int {
	need := wake.Need{Job: job.ID, Manifest: job.Manifest, Purpose: wake.ReadRecords, Holders: holders}
	if files {
		need.Purpose = wake.ReadFiles
	}
	return n.Waker.Wake(need)
}

// Unreachable reports whether peers are known to be unable to call this one. They could then wake it, but not greet it.
func (n *Node) Unreachable() bool { return n.knownUnreachable.Load() }
