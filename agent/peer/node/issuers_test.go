package node

import (
	"crypto/ed25519"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
)

// TestIssuers: handshakes at the same moment that bring one key do not push out others; of too many keys the oldest
// goes.
func TestIssuers(t *testing.T) {
	var i issuers
	key := func(n int) ed25519.PublicKey { return ed25519.PublicKey{byte(n)} }
	i.add(issuer{key: key(0)})
	for range 2 * maxIssuers {
		i.add(issuer{key: key(1)})
	}
	if len(i.known) != 2 || !i.known[0].key.Equal(key(0)) {
		t.Errorf("keys %v", i.known)
	}
	for n := range maxIssuers {
		i.add(issuer{key: key(n + 1)})
	}
	if len(i.known) != maxIssuers || !i.known[0].key.Equal(key(1)) {
		t.Errorf("keys %v", i.known)
	}
}

func TestVoucherDoesNotOutliveItsIssuer(t *testing.T) {
	grid, n := identitytest.NewGrid(t), &Node{}
	n.id.Store(grid.Agent())
	for notAfter, valid := range map[time.Time]bool{grid.Ends(): true, grid.Ends().Add(time.Second): false} {
		v := identity.Voucher{Key: grid.Agent().Caller().Key, Role: peer.Agent, Class: peer.Office, NotAfter: notAfter}
		signature, err := grid.Voucher(v)
		if err != nil {
			t.Fatal(err)
		}
		if err := n.verifyVoucher(v.Key, v.Role, v.Class, notAfter, signature); (err == nil) != valid {
			t.Errorf("a voucher until %s: %v", notAfter, err)
		}
	}
}
