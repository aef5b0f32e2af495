package ctl

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
)

// TestBackFromAHoliday uses a login whose certificate has ended: the coordinator renews it, and without the
// coordinator the person learns what is the matter.
func TestBackFromAHoliday(t *testing.T) {
	g := NewGrid(t)
	folder := g.logIn()
	first := g.reissue(folder, time.Nanosecond)
	var out bytes.Buffer
	nodes := func() int { return Main([]string{"nodes", "--config", folder}, nil, &out, &out) }
	if nodes() != exitDone {
		t.Fatal(out.String())
	}
	if now := loadIdentity(t, folder); !now.Caller().NotAfter.After(first.Caller().NotAfter.Add(24*time.Hour)) || now.ID() != first.ID() {
		t.Errorf("the certificate of %s ends at %s, it was %s of %s", now.ID(), now.Caller().NotAfter, first.Caller().NotAfter, first.ID())
	}

	g.reissue(folder, time.Nanosecond)
	grid, err := os.ReadFile(filepath.Join(folder, "grid.json")) // the test's own
	if err != nil {
		t.Fatal(err)
	}
	nobody := bytes.ReplaceAll(grid, []byte(g.coordinator.Address()), []byte("127.0.0.1:1"))
	if bytes.Equal(nobody, grid) {
		t.Fatalf("no address of the coordinator in %s", grid)
	}
	if err := os.WriteFile(filepath.Join(folder, "grid.json"), nobody, 0o600); err != nil {
		t.Fatal(err)
	}
	if nodes() == exitDone || !regexp.MustCompile(`the certificate of this login ended at .*
hint: .*when it runs`).Match(out.Bytes()) {
		t.Errorf("got %s", &out)
	}
}

// TestCertificateOfAWait: who waits for a job for days has a new certificate before the old one ends.
func TestCertificateOfAWait(t *testing.T) {
	one := NewGrid(t)
	folder := one.logIn()
	time.Sleep(time.Until(one.reissue(folder, time.Second).RenewAt()))
	g, err := gridclient.New(gridclient.Options{Login: folder})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := g.Close(); err != nil {
			t.Error(err)
		}
	}()
	job.Watch(g, nil).Poll(t.Context())
	if left := time.Until(g.Identity().Caller().NotAfter); left < 24*time.Hour {
		t.Errorf("peers are shown a certificate that ends in %s", left)
	}
}

// reissue puts another certificate in place of a login's own, such as one that has ended.
func (g *OneGrid) reissue(folder string, life time.Duration) *identity.Identity {
	g.t.Helper()
	id := loadIdentity(g.t, folder)
	state, err := os.OpenRoot(filepath.Join(g.dir, "coordinator"))
	if err != nil {
		g.t.Fatal(err)
	}
	defer state.Close() // Nothing is written.
	authority, err := identity.Open(state)
	if err != nil {
		g.t.Fatal(err)
	}
	request, err := identity.Request(id.Key)
	if err != nil {
		g.t.Fatal(err)
	}
	chain, err := authority.Issue(request, identity.Grant{Role: peer.Submitter}, life)
	if err != nil {
		g.t.Fatal(err)
	}
	old, err := identity.New(id.Key, chain, id.Root)
	if err != nil {
		g.t.Fatal(err)
	}
	dir, err := os.OpenRoot(folder)
	if err != nil {
		g.t.Fatal(err)
	}
	if err := errors.Join(old.Save(dir), dir.Close()); err != nil {
		g.t.Fatal(err)
	}
	return old
}

func loadIdentity(t testing.TB, folder string) *identity.Identity {
	t.Helper()
	dir, err := os.OpenRoot(folder)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close() // Nothing is written.
	id, err := identity.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	return id
}
