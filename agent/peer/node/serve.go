package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime/pprof"
	"sync"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/failpoint"
	"idlegrid/jobs"
)

// Serve runs the node until ctx ends, then says goodbye to the pool. It writes addresses.json when it takes
// calls and removes it at the end. It is called at most once; after Close it does nothing.
func (n *Node) Serve(ctx context.Context) error {
	n.serving <- struct{}{}
	defer func() { <-n.serving }()
	if n.life.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.life, cancel)()
	var work sync.WaitGroup
	served := make(chan error, 1)
	work.Go(func() {
		served <- n.Server.Serve(n.listener.GRPC())
		cancel()
	})
	n.stopDuties = n.startDuties(ctx)
	failpoint.Hit("node.serving")
	work.Go(func() { n.keepDisk(ctx) })
	work.Go(func() { n.disk.WatchForHangs(ctx, n.syncProbeFile) })
	err := n.announceIfWritable()
	if err != nil {
		cancel()
	}
	n.serveTransitions(ctx)
	err = errors.Join(err, n.withdraw())
	work.Go(n.leavePool)
	n.stopServer()
	n.stopDuties()
	work.Wait()
	if serveErr := <-served; serveErr != nil && !errors.Is(serveErr, grpc.ErrServerStopped) {
		err = errors.Join(err, fmt.Errorf("serve: %w", serveErr))
	}
	return err
}

// startDuties starts the background work of a member of the pool. It runs until ctx ends or stop is called, which waits for it.
func (n *Node) startDuties(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var work sync.WaitGroup
	n.roams.Store(n.mayBeAway())
	n.absences.Add(1)
	if !n.place.Load().nowhere { // else others would hear of an address that leads nowhere
		work.Go(func() { n.keepJoined(ctx) })
		work.Go(func() { n.keepReachable(ctx) })
	}
	work.Go(func() { n.keepCheckingStewards(ctx) })
	work.Go(func() { n.keepSpreading(ctx) })
	work.Go(func() { n.keepArchive(ctx) })
	work.Go(func() { n.watchClock(ctx) })
	work.Go(func() { n.keepRenewed(ctx) })
	work.Go(func() { n.keepSwept(ctx) })
	work.Go(func() { n.keepTrimmed(ctx) })
	work.Go(func() { n.takeWakes(ctx) })
	work.Go(func() { n.keepNotices(ctx) })
	work.Go(func() { n.Waker.Run(ctx) })
	if n.isAgent() { // A coordinator repairs nothing, and evicts only for an arriving blob.
		pprof.Do(ctx, pprof.Labels(DutyLabel, DutyCopies), func(ctx context.Context) {
			work.Go(func() { n.janitor.Run(ctx, n.freeable) })
			work.Go(func() { n.repairer.Run(ctx, n.recheck) })
		})
	}
	return func() {
		cancel()
		work.Wait()
	}
}

// leavePool announces that this member leaves. The error only says that the timeout came before the last retransmission, which
// is usual: the peers that have received the message pass it on.
func (n *Node) leavePool() { _ = n.gossip.Load().Leave(leaveTimeout) }

// announceIfWritable writes addresses.json. A failed disk is not an error: the node still serves its data, and keepDisk writes the
// file when the disk works again.
func (n *Node) announceIfWritable() error {
	if err := n.disk.Do(n.announce); n.Disk() == nil {
		return err
	}
	return nil
}

func (n *Node) announce() error {
	return saveJSON(n.dir, addressesFile, Addresses{
		Grid: n.Address(), Local: local(n.o.Network.Listener.Addr()), Metrics: n.o.Metrics, IDText: n.ID().String(), PID: os.Getpid(),
		Name: n.NamedAddress(),
	}, 0o644)
}

func (n *Node) withdraw() error {
	return durable.IgnoreMissing(n.dir.Remove(addressesFile))
}

// stopServer lets running calls end, within a bound.
func (n *Node) stopServer() {
	done := make(chan struct{})
	go func() {
		n.Server.GracefulStop()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(stopTimeout):
		n.listener.AbortGRPC()
		n.Server.Stop()
		<-done
	}
}

// Close releases everything, last opened first. It ends a Serve that still runs and waits for it. Twice is
// harmless, and so is without Serve; after Serve it must be called too.
func (n *Node) Close() error {
	var err error
	n.stop.Do(func() {
		n.endLife()
		n.serving <- struct{}{} // Serve has ended
		err = n.release()
		<-n.serving
	})
	return err
}

// release closes what open has opened so far.
func (n *Node) release() error {
	var err error
	if n.gossip.Load() != nil {
		err = errors.Join(err, n.gossip.Load().Close())
	}
	switch {
	case n.listener != nil:
		err = errors.Join(err, n.listener.Close())
	case n.o.Network.Listener != nil:
		err = errors.Join(err, n.o.Network.Listener.Close())
	}
	if n.gossip.Load() == nil && n.o.Network.Packets != nil {
		err = errors.Join(err, jobs.Ignore(n.o.Network.Packets.Close(), net.ErrClosed))
	}
	if n.Client != nil {
		n.Client.Close()
	}
	if n.Dialer != nil {
		n.Dialer.Close()
	}
	if n.Blobs != nil {
		err = errors.Join(err, n.Blobs.Close())
	}
	if n.Store != nil { // its lock keeps other processes out of all this
		err = errors.Join(err, n.Store.Close())
		if damage := n.Store.Damage(); damage != nil {
			err = errors.Join(err, n.setRecordsAside(damage))
		}
	}
	if n.dir != nil {
		err = errors.Join(err, n.dir.Close())
	}
	return err
}
