package node

import (
	"context"
	"errors"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
)

// probeEvery is how often a peer with a bad disk tries whether it can write again.
const probeEvery = 30 * time.Second

// HungDiskRemedy is the advice for durable.ErrHung.
const HungDiskRemedy = "check the disk and its drivers, or restart the machine; it rejoins by itself when the disk answers"

// Disk returns why this peer cannot write to its state folder; nil: it can, as far as is known.
func (n *Node) Disk() error { return n.disk.Err() }

// keepDisk lets the pool know while this peer cannot write, so that nobody relies on it, and tries to write until
// it can again. What it has it still serves.
func (n *Node) keepDisk(ctx context.Context) {
	for await.Next(ctx, n.disk.Failed()) {
		err := n.Disk()
		if err == nil {
			continue // it works again
		}
		hint := "free space on its disk, and make sure that the agent may write there"
		if errors.Is(err, durable.ErrHung) {
			hint = HungDiskRemedy
			n.DrainPublicly("disk", err.Error()) // Unlike a full disk, this is not the owner's doing.
		} else {
			n.Drain("disk", "cannot write to "+n.o.State+": "+err.Error())
		}
		call(n.hooks.OnDisk, err)
		// This comes last, because the log may be on the same disk.
		n.log.Error("cannot write to the state folder, draining until writes succeed", "folder", n.o.State, "err", err, "hint", hint)
		if !n.awaitDisk(ctx) {
			return
		}
		n.log.Info("can write to the state folder again", "folder", n.o.State)
		n.Drain("disk", "")
		call(n.hooks.OnDisk, nil)
	}
}

// awaitDisk returns when a write has worked; false: ctx ended before.
func (n *Node) awaitDisk(ctx context.Context) bool {
	timer := time.NewTimer(backoff.Jitter(probeEvery))
	defer timer.Stop()
	for n.Disk() != nil {
		if !await.Next(ctx, timer.C) {
			return false
		}
		n.disk.Recover(func() error { return errors.Join(n.Store.Probe(), n.Blobs.Probe(), n.announce(), n.saveSelf()) })
		timer.Reset(backoff.Jitter(probeEvery))
	}
	return true
}

// syncProbeFile does the smallest write that needs an answer from the disk.
func (n *Node) syncProbeFile() error {
	name := durable.TempName()
	f, err := n.dir.Create(name)
	if err != nil {
		return err
	}
	_, err = f.WriteString("\n")
	return errors.Join(err, f.Sync(), f.Close(), n.dir.Remove(name))
}
