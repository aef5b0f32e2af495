package gossip

import (
	"bytes"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/jobs"
)

func testPacketKey(epoch uint32) PacketKey {
	return PacketKey{Epoch: epoch, Secret: bytes.Repeat([]byte{byte(epoch)}, keySize)}
}

// TestRotation sends wake-ups, which travel only by UDP, between members with the current key, an outdated key and no key.
func TestRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t)
		const revoked = 4
		var woken, isRevoked atomic.Bool
		revokedID := idOf(p.options(revoked).Key)
		var all []*Gossip
		for i, epoch := range []uint32{1, 1, 1, 0, 1} {
			o := p.options(i)
			o.PacketKey, o.OnWake = testPacketKey(epoch), func(Wake) { woken.Store(true) }
			o.Revoked = func(id jobs.AgentID) error {
				if isRevoked.Load() && id == revokedID {
					return jobs.Errorf(jobs.Denied, "revoked")
				}
				return nil
			}
			all = append(all, p.start(o))
			p.join(all[i], 0)
		}
		p.eventually(soon, "all views complete", func() bool { return complete(all) })
		for _, g := range all[:2] {
			for _, epoch := range []uint32{2, 1} {
				if err := g.Rotate(testPacketKey(epoch)); err != nil || g.PacketKey().Epoch != 2 {
					t.Fatalf("epoch %d after rotating to %d: %v", g.PacketKey().Epoch, epoch, err)
				}
			}
		}
		for range 300 {
			if time.Sleep(time.Second); !complete(all) {
				t.Fatal("the rotation cost a member")
			}
		}
		arrives := func(from, to int) bool {
			woken.Store(false)
			if all[from].Wake([]jobs.AgentID{all[to].ID()}, jobs.JobID{1}) != 1 {
				t.Fatalf("%d sent nothing to %d", from, to)
			}
			time.Sleep(10 * time.Millisecond)
			return woken.Load()
		}
		for from := range all {
			for to := range all {
				if from != to && !arrives(from, to) {
					t.Errorf("%d does not receive packets from %d", to, from)
				}
			}
		}
		isRevoked.Store(true)
		if arrives(revoked, 0) || arrives(0, revoked) {
			t.Error("packets still pass between a revoked machine and one with the new key")
		}
	})
}

func TestPacketKeyOpensOnlyItsOwnPackets(t *testing.T) {
	packet := []byte{aesGCM, 2, 3}
	for sender := range uint32(3) {
		sealed, err := testPacketKey(sender).Seal(packet)
		if err != nil {
			t.Fatal(err)
		}
		for receiver := range uint32(3) {
			got, err := testPacketKey(receiver).Open(sealed)
			if opened := err == nil; opened != (sender == receiver) || opened && !bytes.Equal(got, packet) {
				t.Errorf("from epoch %d to %d: %v, %v", sender, receiver, got, err)
			}
		}
	}
	for _, short := range [][]byte{nil, {sealedMarker}} {
		if _, err := testPacketKey(1).Open(short); err == nil {
			t.Errorf("opened %v", short)
		}
	}
}
