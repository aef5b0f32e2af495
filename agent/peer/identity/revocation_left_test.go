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
