package admission

import (
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"
	grpcpeer "google.golang.org/grpc/peer"

	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// join enrols a new key from the address 10.0.0.7.
func (p *place) join(token string) *identity.Identity {
	p.t.Helper()
	reply, key, err := p.enrol(grpcpeer.NewContext(p.t.Context(), &grpcpeer.Peer{Addr: &net.TCPAddr{IP: net.IPv4(10, 0, 0, 7), Port: 1}}), token)
	if err != nil {
		p.t.Fatal(err)
	}
	id, err := identity.New(key, reply.GetChain().GetCertificates(), reply.GetRoot())
	if err != nil {
		p.t.Fatal(err)
	}
	return id
}

func (p *place) entry(id jobs.KeyID) *gridv1.KeyEntry {
	p.t.Helper()
	keys, err := p.service.Keys()
	if err != nil {
		p.t.Fatal(err)
	}
	return keys[id]
}

func (p *place) renewAs(id *identity.Identity) {
	p.t.Helper()
	if err := p.tryRenewal(id); err != nil {
		p.t.Fatal(err)
	}
}

func (p *place) tryRenewal(id *identity.Identity) error {
	csr, err := identity.Request(id.Key)
	if err == nil {
		_, err = p.service.Renew(p.as(id), &gridv1.RenewRequest{Csr: csr})
	}
	return err
}

func TestRegisterKeepsOnlyTheDayOfAJoinAndTheWeekOfARenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // The clock starts on Saturday, 1 January 2000.
		p := newPlace(t)
		token, tokenID := p.sharedToken(1)
		joined := time.Now().Unix()
		time.Sleep(time.Hour)
		pc := p.join(token)
		time.Sleep(11*24*time.Hour + 9*time.Hour)
		p.renewAs(pc)
		p.restart()
		e := p.entry(pc.ID())
		if e.GetOwner() != office.Owner || !slices.Equal(e.GetTokens(), []string{tokenID}) || e.GetJoined() != joined || e.GetAddress() != "10.0.0.7" ||
			e.GetCertifiedWeek() != time.Date(2000, time.January, 10, 0, 0, 0, 0, time.UTC).Unix() {
			t.Errorf("the entry is %v", e)
		}

		p.renewAs(p.alice) // She joined before the register existed.
		if e := p.entry(p.alice.ID()); e.GetOwner() != "alice" || e.GetJoined() != 0 || len(e.GetTokens()) != 0 {
			t.Errorf("the entry of an earlier key is %v", e)
		}
	})
}

func (p *place) dropRegister() {
	p.t.Helper()
	if err := p.options.Store.DB().Update(func(tx *bbolt.Tx) error { return tx.DeleteBucket(bucketKeys) }); err != nil {
		p.t.Fatal(err)
	}
}

func TestCloseToken(t *testing.T) {
	expire := func(p *place) {
		time.Sleep(40 * day)
		p.sharedToken(1) // Storing a token deletes the expired ones.
	}
	for name, test := range map[string]struct {
		meanwhile func(*place)
		refusal   string
	}{
		"active":                    {func(*place) {}, "this token was revoked"},
		"expired and forgotten":     {expire, ""},
		"missing from the register": {(*place).dropRegister, "this token was revoked"},
		"used under the last release, then expired": {func(p *place) {
			p.dropRegister()
			p.restart()
			expire(p)
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPlace(t)
				token, id := p.sharedToken(3)
				want := []jobs.KeyID{p.join(token).ID(), p.join(token).ID()}
				slices.SortFunc(want, jobs.KeyID.Compare)
				p.join(p.token(office))
				test.meanwhile(p)
				for _, name := range []string{strings.ToLower(id[:8]), token + "\r\n"} {
					if got, err := p.service.CloseToken(name); err != nil || got.StoreErr != nil || !slices.Equal(got.Keys, want) {
						t.Errorf("got %v, %v", got, err)
					}
				}
				if _, _, err := p.enrol(t.Context(), token); err == nil || !strings.Contains(err.Error(), test.refusal) {
					t.Errorf("joining afterwards: %v", err)
				}
			})
		})
	}
}

func TestCloseUnusedToken(t *testing.T) {
	p := newPlace(t)
	shared, id := p.sharedToken(2)
	unregistered := p.token(office)
	for token, name := range map[string]string{shared: id[:8], unregistered: unregistered} {
		if closed, err := p.service.CloseToken(name); err != nil || closed.StoreErr != nil || len(closed.Keys) != 0 {
			t.Errorf("got %+v, %v", closed, err)
		}
		_, _, err := p.enrol(t.Context(), token)
		refused(t, err, jobs.Denied, "this token was revoked")
	}
	_, err := p.service.CloseToken("000000")
	refused(t, err, jobs.NotFound, "no token has the ID")
	_, err = p.service.CloseToken("AB")
	refused(t, err, jobs.Invalid, "at least 6 characters")
}

// A nested bucket in place of a key's entry makes every write of it fail, as a full disk would.
func TestUnwritableRegisterStopsNeitherStartNorRenewal(t *testing.T) {
	p := newPlace(t)
	token, tokenID := p.sharedToken(1)
	pc := p.join(token)
	id := pc.ID()
	p.dropRegister()
	if err := p.options.Store.UpdateBucket(bucketKeys, func(b *bbolt.Bucket) error {
		_, err := b.CreateBucket(id[:])
		return err
	}); err != nil {
		t.Fatal(err)
	}
	p.restart()
	p.renewAs(pc)
	if e := p.entry(id); !slices.Equal(e.GetTokens(), []string{tokenID}) || e.GetCertifiedWeek() != 0 {
		t.Errorf("the entry is %v", e)
	}
}

// A nested bucket in place of the token's entry makes every write of it fail, as a full disk would.
func TestUnwritableTokenStillYieldsItsKeys(t *testing.T) {
	p := newPlace(t)
	token, id := p.sharedToken(2)
	pc := p.join(token)
	if err := p.options.Store.UpdateBucket(bucketTokens, func(b *bbolt.Bucket) error {
		if err := b.Delete([]byte(id)); err != nil {
			return err
		}
		_, err := b.CreateBucket([]byte(id))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if closed, err := p.service.CloseToken(token); err != nil || closed.StoreErr == nil || !slices.Equal(closed.Keys, []jobs.KeyID{pc.ID()}) {
		t.Errorf("got %+v, %v", closed, err)
	}
}
