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
	csr, err := identity.Request(id.Key)
	if err == nil {
		_, err = p.service.Renew(p.as(id), &gridv1.RenewRequest{Csr: csr})
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

func TestRegisterKeepsTheJoinAndOnlyTheWeekOfARenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // The clock starts on Saturday, 1 January 2000.
		p := newPlace(t)
		token, tokenID := p.sharedToken(1)
		pc, joined := p.join(token), time.Now().Unix()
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

func TestCloseToken(t *testing.T) {
	for name, test := range map[string]struct {
		meanwhile func(*place)
		refusal   string
	}{
		"active": {func(*place) {}, "this token was revoked"},
		"expired and forgotten": {func(p *place) {
			time.Sleep(40 * 24 * time.Hour)
			p.sharedToken(1)
		}, ""},
		"used under the last release": {func(p *place) {
			if err := p.options.Store.DB().Update(func(tx *bbolt.Tx) error { return tx.DeleteBucket(bucketKeys) }); err != nil {
				p.t.Fatal(err)
			}
			p.restart()
		}, "this token was revoked"},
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
					if got, err := p.service.CloseToken(name); err != nil || !slices.Equal(got, want) {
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

func TestCloseTokenNeedsAUsedToken(t *testing.T) {
	p := newPlace(t)
	_, unused := p.sharedToken(1)
	_, err := p.service.CloseToken(unused)
	refused(t, err, jobs.NotFound, "no key is known to have joined")
	_, err = p.service.CloseToken("AB")
	refused(t, err, jobs.Invalid, "at least 6 characters")
}
