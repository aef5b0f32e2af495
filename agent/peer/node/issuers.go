package node

import (
	"crypto/ed25519"
	"crypto/tls"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer/identity"
)

// maxIssuers bounds the issuing keys that a peer remembers. A grid has one, and one more with each
// `gridcoordinator reissue` for as long as certificates by the one before live.
const maxIssuers = 8

// issuer is an issuing key and the end of its certificate.
type issuer struct {
	key  ed25519.PublicKey
	ends time.Time
}

// issuers are the keys by which other peers were certified, beside this peer's own issuer: their vouchers are as
// good. They are learned from TLS handshakes, of which each comes before what it carries of gossip.
type issuers struct {
	mu    sync.Mutex // guards known
	known []issuer
}

// met looks at a handshake with a peer whose certificate is good, or at the coordinator has expired.
func (n *Node) met(state tls.ConnectionState) {
	if len(state.PeerCertificates) < 2 {
		return
	}
	cert, now := state.PeerCertificates[1], time.Now()
	if now.After(cert.NotAfter) || slices.ContainsFunc(n.issuerKeys(now), func(k ed25519.PublicKey) bool { return k.Equal(cert.PublicKey) }) {
		return
	}
	key, err := identity.IssuerKey(cert.Raw, n.Identity().Root)
	if err != nil {
		return // a root shown with it, or something that nobody asked for
	}
	n.issuers.add(issuer{key, cert.NotAfter})
}

// add remembers an issuer, and forgets the oldest where there are too many. Of two handshakes at once both may bring it.
func (i *issuers) add(met issuer) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if slices.ContainsFunc(i.known, func(k issuer) bool { return k.key.Equal(met.key) }) {
		return
	}
	if i.known = append(i.known, met); len(i.known) > maxIssuers {
		i.known = slices.Delete(i.known, 0, 1)
	}
}

// issuerKeys returns the keys that may sign a voucher that lasts until the given time. No voucher outlives its issuer.
func (n *Node) issuerKeys(until time.Time) (keys []ed25519.PublicKey) {
	own := n.Identity()
	n.issuers.mu.Lock()
	defer n.issuers.mu.Unlock()
	for _, i := range append([]issuer{{own.Issuer(), own.Caller().IssuerEnds}}, n.issuers.known...) {
		if !until.After(i.ends) {
			keys = append(keys, i.key)
		}
	}
	return keys
}
