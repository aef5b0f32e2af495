package identity_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/jobs"
)

// TestWrongDate verifies a coordinator's certificate in a second bubble, whose clock differs from the first one's.
func TestWrongDate(t *testing.T) {
	const month = 30 * 24 * time.Hour
	var coordinator *identity.Identity
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(month)
		coordinator = identitytest.NewGrid(t).Role(peer.Coordinator, "")
	})
	var state tls.ConnectionState
	for _, der := range append(coordinator.Chain, coordinator.Root) {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		state.PeerCertificates = append(state.PeerCertificates, cert)
	}
	for _, ahead := range []time.Duration{-month, 0, month} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(month + ahead)
			for _, client := range []*tls.Config{identity.NewcomerTLS(jobs.DigestOf(coordinator.Root)), identity.ClientTLS(nil, coordinator.Root, jobs.KeyID{}, nil)} {
				err := client.VerifyConnection(state)
				blamesClock := errors.Is(err, identity.ErrClock) && strings.HasPrefix(jobs.HintOf(err), "set this machine's date")
				if ahead == 0 && err != nil || ahead != 0 && !blamesClock {
					t.Errorf("%s ahead: %v; hint: %s", ahead, err, jobs.HintOf(err))
				}
			}
			if err := coordinator.CheckClock(time.Now()); errors.Is(err, identity.ErrClock) != (ahead < 0) {
				t.Errorf("%s ahead, by its own certificate: %v", ahead, err)
			}
		})
	}
}

func TestACertificateFromTheFuture(t *testing.T) {
	grid := identitytest.NewGrid(t)
	current := grid.Agent()
	early := identitytest.Postdate(t, grid.Authority, current, 55*24*time.Hour)
	if now := time.Now(); current.RenewalDue(now) || !early.RenewalDue(now) || early.Caller().ValidAt(now) {
		t.Errorf("renewal is due: %t, and for the early certificate: %t", current.RenewalDue(now), early.RenewalDue(now))
	}
	var state tls.ConnectionState
	for _, der := range early.Chain {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		state.PeerCertificates = append(state.PeerCertificates, cert)
	}
	if _, err := (identity.Accept{}).Caller(state, grid.Root()); err == nil {
		t.Error("an agent accepts it")
	}
	coordinator := identity.Accept{Expired: true}
	if who, err := coordinator.Caller(state, grid.Root()); err != nil || !who.Expired {
		t.Errorf("the coordinator sees %+v, %v", who, err)
	}
	coordinator.Revoked = func(jobs.KeyID) error { return errors.New("revoked") }
	if _, err := coordinator.Caller(state, grid.Root()); err == nil {
		t.Error("the coordinator accepts it although it is revoked")
	}
}
