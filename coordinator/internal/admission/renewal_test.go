package admission

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// upgrade restarts on a store without a register, in which an earlier release has seen the given keys.
func (p *place) upgrade(seen ...*identity.Identity) {
	p.t.Helper()
	p.dropRegister()
	p.options.EarlierKeys = func() map[jobs.KeyID]*gridv1.KeyEntry {
		keys := map[jobs.KeyID]*gridv1.KeyEntry{}
		for _, id := range seen {
			keys[id.ID()] = &gridv1.KeyEntry{Role: gridv1.Role(id.Caller().Role)}
		}
		return keys
	}
	p.restart()
}

func (p *place) reissue() {
	p.t.Helper()
	var err error
	if p.options.Authority, err = identity.Reissue(p.grid.Dir); err != nil {
		p.t.Fatal(err)
	}
	p.restart()
}

func TestRenewalChecks(t *testing.T) {
	const (
		lapsed       = "has not renewed its certificate for more than 90 days"
		unregistered = "is not in the coordinator's register"
	)
	// Each case gets a PC that has just joined, and returns who then asks for a renewal.
	type story func(p *place, pc *identity.Identity) *identity.Identity
	offFor := func(d time.Duration, then ...func(*place, *identity.Identity)) story {
		return func(p *place, pc *identity.Identity) *identity.Identity {
			time.Sleep(d)
			for _, f := range then {
				f(p, pc)
			}
			return pc
		}
	}
	wait := func(d time.Duration) func(*place, *identity.Identity) {
		return func(p *place, _ *identity.Identity) {
			time.Sleep(d)
			p.restart()
		}
	}
	upgrade := func(p *place, pc *identity.Identity) { p.upgrade(pc) }
	forget := func(p *place) { // Storing a token deletes the expired ones, which name their keys.
		p.runForADay()
		p.sharedToken(1)
	}
	loseRegister := func(p *place, _ *identity.Identity) {
		forget(p)
		p.upgrade()
	}
	// nearIssuerEnd returns a certificate from the issuer's last day, a week after that has expired and was replaced.
	nearIssuerEnd := func(certify func(*place) *identity.Identity, then func(*place)) story {
		return func(p *place, _ *identity.Identity) *identity.Identity {
			time.Sleep(time.Until(p.grid.Ends()) - day)
			id := certify(p)
			time.Sleep(week)
			then(p)
			p.reissue()
			return id
		}
	}
	postdated := func(before story) story {
		return func(p *place, pc *identity.Identity) *identity.Identity {
			return identitytest.Postdate(p.t, p.grid.Authority, before(p, pc), 55*day)
		}
	}
	renewWhileBehind := func(p *place, pc *identity.Identity) {
		p.service.o.Authority = p.grid.WithClock(func() time.Time { return time.Now().Add(-100 * day) })
		p.renewAs(pc)
		p.restart()
	}
	for name, test := range map[string]struct {
		story   story
		refusal string
	}{
		"off for 90 days":           {offFor(90 * day), ""},
		"from the future":           {postdated(offFor(day)), ""},
		"from the future, lapsed":   {postdated(offFor(98 * day)), lapsed},
		"renewed by an old date":    {offFor(60*day, (*place).renewAs, wait(60*day), (*place).renewAs, renewWhileBehind), ""},
		"off for longer":            {offFor(98 * day), lapsed},
		"off for long at upgrade":   {offFor(400*day, upgrade, wait(89*day)), ""},
		"off for long after it":     {offFor(day, upgrade, wait(98*day)), lapsed},
		"register lost":             {offFor(60*day, loseRegister), ""},
		"register lost, key lapsed": {offFor(98*day, loseRegister), lapsed},
		"unknown to the earlier release": {offFor(400*day, func(p *place, _ *identity.Identity) {
			forget(p)
			p.upgrade(p.alice)
		}), ""},
		"left": {offFor(day, func(p *place, pc *identity.Identity) {
			if err := p.service.MarkLeft(pc.Caller()); err != nil {
				p.t.Fatal(err)
			}
		}), "has left the grid"},
		"never enrolled": {func(p *place, _ *identity.Identity) *identity.Identity {
			time.Sleep(time.Minute)
			return p.grid.Role(peer.Operator, "it")
		}, unregistered},
		"enrolled by an issuer that has expired": {
			nearIssuerEnd(func(p *place) *identity.Identity { return p.join(p.token(office)) }, func(*place) {}), "",
		},
		"known only to an issuer that has expired": {
			nearIssuerEnd(func(p *place) *identity.Identity { return p.grid.Agent() }, (*place).dropRegister), unregistered,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPlace(t)
				id := test.story(p, p.join(p.token(office)))
				if test.refusal != "" {
					err := p.tryRenewal(id)
					refused(t, err, jobs.Denied, test.refusal)
					if !strings.Contains(err.Error(), "gridcoordinator approve "+id.ID().Short()) {
						t.Errorf("%q does not name the remedy", err)
					}
					// The command takes the key's role from the register or from the refused keys.
					waiting, err := p.service.Waiting()
					if err != nil || len(p.service.Refused()) != 1 || (len(waiting) == 1) == (test.refusal == hasLeft) {
						t.Errorf("refused keys: %v; waiting: %v, %v", p.service.Refused(), waiting, err)
					}
					if err := Approve(p.options.Store, id.Caller(), p.options.Log); err != nil {
						t.Fatal(err)
					}
					if waiting, err := p.service.Waiting(); err != nil || len(waiting) > 0 {
						t.Errorf("waiting after the approval: %v, %v", waiting, err)
					}
				}
				p.renewAs(id)
				if p.service.Lapsed(p.entry(id.ID())) {
					t.Error("the key is listed as lapsed after its renewal")
				}
			})
		})
	}
}

func TestRenewalKeepsTheRegisteredRole(t *testing.T) {
	p := newPlace(t)
	who := p.join(p.token(office)).Caller()
	who.Role, who.Class = peer.Operator, 0
	refused(t, p.service.checkRenewal(who), jobs.Denied, "another role")
}

func TestLeftLoginCannotSubmit(t *testing.T) {
	p := newPlace(t)
	if err := p.service.MarkLeft(p.alice.Caller()); err != nil {
		t.Fatal(err)
	}
	_, err := p.submit(p.job("late"))
	refused(t, err, jobs.Denied, "has left the grid")
	if err := Approve(p.options.Store, p.alice.Caller(), p.options.Log); err != nil {
		t.Fatal(err)
	}
	p.admit(p.job("late"))
}

func TestLeftKeyNeedsAnotherToken(t *testing.T) {
	p := newPlace(t)
	token := p.token(office)
	pc := p.join(token)
	csr, err := identity.Request(pc.Key)
	if err := errors.Join(err, p.service.MarkLeft(pc.Caller())); err != nil {
		t.Fatal(err)
	}
	ctx := rpc.WithCaller(t.Context(), identity.Caller{})
	_, err = p.service.Enrol(ctx, &gridv1.EnrolRequest{Token: token, Csr: csr})
	refused(t, err, jobs.Denied, "has left the grid")
	if _, err := p.service.Enrol(ctx, &gridv1.EnrolRequest{Token: p.token(office), Csr: csr}); err != nil {
		t.Fatal(err)
	}
	p.renewAs(pc)
}

func TestRenewWithin(t *testing.T) {
	for text, want := range map[string]time.Duration{"14d": 14 * day, "3650d": 3650 * day, "13d": 0, "3651d": 0, "90": 0, "[]": 0} {
		var c Config
		if err := c.read([]byte("renew_within: " + text)); (err == nil) != (want > 0) || err == nil && c.RenewWithin != want {
			t.Errorf("%s: %s, %v", text, c.RenewWithin, err)
		}
	}
}
