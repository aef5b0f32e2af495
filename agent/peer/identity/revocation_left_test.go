package identity_test

import (
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/jobs"
)

func TestPlainRevocationReplacesALeave(t *testing.T) {
	grid, key, list := identitytest.NewGrid(t), jobs.KeyID{1}, must[identity.Revocations](t)
	leave, plain := identity.Revocation{Key: key, Since: time.Now(), Left: true}, identity.Revocation{Key: key, Since: time.Now()}
	left := list(identity.RevocationsFromProto(list(grid.Revoke([]identity.Revocation{leave})).ToProto(), grid.Root()))
	if left.Check(key) == nil || left.Voids(key) {
		t.Errorf("after the leave: %v", left.All())
	}
	void := list(grid.Revoke([]identity.Revocation{leave, plain, leave}))
	if !void.Voids(key) || !void.Covers(left) || left.Covers(void) || void.Digest() == left.Digest() {
		t.Errorf("after the revocation: %v", void.All())
	}
}

func TestDigestTellsALeaveFromARevocation(t *testing.T) {
	grid, a, b, list := identitytest.NewGrid(t), jobs.KeyID{1}, jobs.KeyID{2}, must[identity.Revocations](t)
	digest := func(aLeft, bLeft bool) jobs.Digest {
		return list(grid.Revoke([]identity.Revocation{{Key: a, Since: time.Now(), Left: aLeft}, {Key: b, Since: time.Now(), Left: bLeft}})).Digest()
	}
	if digest(false, false) != jobs.DigestOf(append(a[:], b[:]...)) {
		t.Error("the digest of a list without a leave differs from that of earlier releases")
	}
	if all := map[jobs.Digest]bool{digest(false, false): true, digest(true, false): true, digest(false, true): true, digest(true, true): true}; len(all) != 4 {
		t.Errorf("4 lists have %d digests", len(all))
	}
}

func TestListOfAnExpiredIssuer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		grid, key := identitytest.NewGrid(t), jobs.KeyID{1}
		signed := must[identity.Revocations](t)(grid.Revoke([]identity.Revocation{{Key: key, Since: time.Now()}})).ToProto()
		time.Sleep(time.Until(grid.Ends()) + time.Second)
		if _, err := identity.RevocationsFromProto(signed, grid.Root()); jobs.KindOf(err) != jobs.Expired {
			t.Errorf("from a peer: %v", err)
		}
		if list, err := identity.StoredRevocations(signed, grid.Root()); !list.Has(key) {
			t.Errorf("from the disk: %v", err)
		}
	})
}
