// Package identitytest makes grids and identities for tests. In virtual time, make them inside the bubble:
// their certificates begin with its clock.
package identitytest

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"os"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs/testenv"
)

// Grid is a grid's authority in a folder that the test removes.
type Grid struct {
	*identity.Authority
	Dir *os.Root

	t testing.TB
}

// NewGrid makes a grid.
func NewGrid(t testing.TB) *Grid {
	t.Helper()
	dir := Folder(t)
	a, err := identity.Create(dir)
	testenv.Check(t, err)
	return &Grid{Authority: a, Dir: dir, t: t}
}

// Folder opens an empty folder that the test removes.
func Folder(t testing.TB) *os.Root {
	t.Helper()
	dir, err := os.OpenRoot(t.TempDir())
	testenv.Check(t, err)
	testenv.Cleanup(t, dir.Close)
	return dir
}

// Key derives a key from a seed. Keys decide the placement of shards and replicas, so a test that repeats needs the same keys.
func Key(seed uint64) ed25519.PrivateKey {
	digest := sha256.Sum256(binary.BigEndian.AppendUint64(nil, seed))
	return ed25519.NewKeyFromSeed(digest[:])
}

// Identity makes an identity with a new key, which it derives from the test's next seed.
func (g *Grid) Identity(grant identity.Grant) *identity.Identity {
	g.t.Helper()
	key := Key(testenv.Seed(g.t))
	request, err := identity.Request(key)
	testenv.Check(g.t, err)
	chain, err := g.Issue(request, grant, identity.CertificateLife)
	testenv.Check(g.t, err)
	id, err := identity.New(key, chain, g.Root())
	testenv.Check(g.t, err)
	return id
}

// Agent makes an always-on agent.
func (g *Grid) Agent() *identity.Identity {
	g.t.Helper()
	return g.Identity(identity.Grant{Role: peer.Agent, Class: peer.AlwaysOn})
}

// Role makes an identity of a role other than an agent's.
func (g *Grid) Role(role peer.Role, owner string) *identity.Identity {
	g.t.Helper()
	return g.Identity(identity.Grant{Role: role, Owner: owner})
}

// Postdate returns an identity with the certificate that the authority would issue if its clock were so far ahead.
func Postdate(t testing.TB, a *identity.Authority, id *identity.Identity, by time.Duration) *identity.Identity {
	t.Helper()
	request, err := identity.Request(id.Key)
	testenv.Check(t, err)
	who, ahead := id.Caller(), a.WithClock(func() time.Time { return time.Now().Add(by) })
	chain, err := ahead.Issue(request, identity.Grant{Role: who.Role, Class: who.Class, Owner: who.Owner}, identity.CertificateLife)
	if err == nil {
		id, err = identity.New(id.Key, chain, id.Root)
	}
	testenv.Check(t, err)
	return id
}
