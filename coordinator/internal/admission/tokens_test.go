package admission

import (
	"crypto/ed25519"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func (p *place) sharedToken(uses int) (text, id string) {
	p.t.Helper()
	text, err := p.grid.Mint(identity.TokenSpec{Grant: office, Uses: uses, Addresses: []string{"127.0.0.1:1"}})
	if err != nil {
		p.t.Fatal(err)
	}
	state, err := p.service.RegisterToken(text, "")
	if err != nil {
		p.t.Fatal(err)
	}
	return text, state.GetId()
}

func TestSharedTokenCountsEachKeyOnce(t *testing.T) {
	p := newPlace(t)
	token, _ := p.sharedToken(2)
	for range 2 {
		_, csr := newRequest(t)
		for range 3 {
			if _, err := p.service.Enrol(t.Context(), &gridv1.EnrolRequest{Token: token, Csr: csr}); err != nil {
				t.Fatal(err)
			}
			p.restart()
		}
	}
	if _, err := p.service.RegisterToken(token, ""); err != nil { // must not reset the count
		t.Fatal(err)
	}
	_, _, err := p.enrol(t.Context(), token)
	refused(t, err, jobs.Denied, "all of its 2 uses are taken")
}

func TestRevokeToken(t *testing.T) {
	p := newPlace(t)
	shared, id := p.sharedToken(5)
	unregistered := p.token(office)
	for token, name := range map[string]string{shared: strings.ToLower(id[:8]), unregistered: unregistered} {
		if _, err := p.service.RevokeToken(name); err != nil {
			t.Fatal(err)
		}
		_, _, err := p.enrol(t.Context(), token)
		refused(t, err, jobs.Denied, "this token was revoked")
	}
	_, err := p.service.RevokeToken("")
	refused(t, err, jobs.Invalid, "at least 6 characters")
	_, err = p.service.RevokeToken("00000000")
	refused(t, err, jobs.NotFound, "no token has the ID")
}

func TestOldOrDamagedTokenEntriesCountAsUsed(t *testing.T) {
	p := newPlace(t)
	for _, value := range [][]byte{binary.BigEndian.AppendUint64(nil, uint64(time.Now().Add(time.Hour).Unix())), make([]byte, 80), {1}} {
		token, id := p.sharedToken(5)
		if err := p.options.Store.UpdateBucket(bucketTokens, func(b *bbolt.Bucket) error { return b.Put([]byte(id), value) }); err != nil {
			t.Fatal(err)
		}
		p.sharedToken(1) // deletes expired entries
		_, _, err := p.enrol(t.Context(), token)
		refused(t, err, jobs.Denied, "used already")
	}
}

func TestMailAddressPassesFromTheTokenToTheKeyOnce(t *testing.T) {
	p := newPlace(t)
	token := p.token(identity.Grant{Role: peer.Submitter})
	if _, err := p.service.RegisterToken(token, "old@example.com"); err != nil {
		t.Fatal(err)
	}
	key, csr := newRequest(t)
	id := identity.KeyIDOf(key.Public().(ed25519.PublicKey))
	refused(t, p.service.SetMailOff(id, true), jobs.NotFound, "not in the coordinator's register")
	for _, want := range []string{"old@example.com", "new@example.com"} {
		if _, err := p.service.Enrol(t.Context(), &gridv1.EnrolRequest{Token: token, Csr: csr}); err != nil {
			t.Fatal(err)
		}
		if entry, err := p.service.Entry(id); err != nil || entry.GetMail() != want {
			t.Errorf("%v, %v; expected %s", entry, err, want)
		}
		if err := p.service.SetMail(id, "new@example.com"); err != nil {
			t.Fatal(err)
		}
		p.restart()
	}
}
