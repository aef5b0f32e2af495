package gridtest_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/audit"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

const day = 24 * time.Hour

func tokensClient(g *gridtest.Grid) gridv1.TokensClient {
	g.T.Helper()
	self := g.Coordinator.Node()
	conn, err := self.Dialer.Conn(self.Address(), self.ID())
	if err != nil {
		g.T.Fatal(err)
	}
	return gridv1.NewTokensClient(conn)
}

func expectKeyState(g *gridtest.Grid, id jobs.KeyID, want string) {
	g.T.Helper()
	reply, err := tokensClient(g).Keys(g.T.Context(), &gridv1.KeyListRequest{})
	if !slices.ContainsFunc(reply.GetKeys(), func(k *gridv1.ListedKey) bool { return jobs.KeyID(k.GetId()) == id && k.GetState() == want }) {
		g.T.Errorf("%s is not %s: %v, %v", id.Short(), want, reply, err)
	}
}

// pause switches all machines off for a while, and starts only the coordinator again.
func pause(g *gridtest.Grid, d time.Duration, meanwhile ...func()) {
	for _, m := range append(g.On(), g.Coordinator) {
		m.Stop()
	}
	time.Sleep(d)
	for _, f := range meanwhile {
		f()
	}
	g.Coordinator.Start()
}

func approve(g *gridtest.Grid, id jobs.KeyID) {
	g.T.Helper()
	if _, err := tokensClient(g).Approve(g.T.Context(), &gridv1.ApproveRequest{Key: id.Short()}); err != nil {
		g.T.Fatal(err)
	}
}

func TestLapsedLoginNeedsApproval(t *testing.T) {
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		id, login := g.User.Identity.ID(), g.User.Login()
		pause(g, 100*day)
		expectKeyState(g, id, "lapsed")
		if _, err := gridclient.Open(g.T.Context(), login); err == nil || !strings.Contains(err.Error(), "gridcoordinator approve "+id.Short()) {
			t.Fatalf("got %v", err)
		}
		approve(g, id)
		c, err := gridclient.Open(g.T.Context(), login)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		expectKeyState(g, id, "active")
	})
}

func TestLapsedLoginCanBeApprovedAfterTheRecordsWereLost(t *testing.T) {
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		id, login := g.User.Identity.ID(), g.User.Login()
		pause(g, 100*day, func() { g.Coordinator.Wipe("*.pem") })
		if _, err := gridclient.Open(g.T.Context(), login); jobs.KindOf(err) != jobs.Denied {
			t.Fatalf("got %v", err)
		}
		approve(g, id)
		expectKeyState(g, id, "active")
	})
}

func TestLeavingRevokesTheKeyAndKeepsTheResults(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(5 * time.Second))
		m, away := g.Agents[0], g.Agents[3]
		j := g.Submit(24)
		j.Await(time.Minute)
		time.Sleep(time.Minute)
		if j.RanOn(m) == 0 {
			t.Fatal("it ran nothing")
		}
		away.Stop()
		id, copied, started := m.Node().ID(), thief(g, m), g.Started()
		if err := leave(t, m, m, 2*time.Minute, false); err != nil {
			t.Fatal(err)
		}
		m.Stop()
		away.Start()
		g.Agents[1].Stop()
		g.Agents[1].Start()
		time.Sleep(20 * time.Minute)
		for _, other := range append(g.On(), g.Coordinator) {
			if err := calls(copied, other); err == nil {
				t.Errorf("%s accepts a copy of the key", other.IP)
			}
		}
		if j.Complete(); g.Started() != started {
			t.Errorf("%d units ran again", g.Started()-started)
		}
		expectKeyState(g, id, "left")
		reply, err := inventoryClient(g).List(g.T.Context(), &gridv1.InventoryRequest{WithLeft: true})
		if !slices.ContainsFunc(reply.GetMachines(), (*gridv1.EnrolledMachine).GetLeft) || inventoryEntry(g, id) != nil {
			t.Errorf("the machine must be listed only on request: %v, %v", reply, err)
		}

		revoke(g, &gridv1.RevokeRequest{Key: id.Short(), Reason: "its results were wrong"})
		expectKeyState(g, id, "revoked")
		g.Eventually(spreads, "its units run again", func() bool { return g.Started() > started })
		j.Await(10 * time.Minute)
	})
}

func TestResigningEndsNoJob(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		resign := func(u *gridtest.User) error {
			conn, err := u.Conn(g.Coordinator)
			if err == nil {
				_, err = gridv1.NewCoordinatorClient(conn).Resign(g.T.Context(), &gridv1.ResignRequest{})
			}
			return err
		}
		j, idle := g.Submit(4), g.NewUser(peer.Submitter, "bob")
		for range 2 {
			if err := resign(g.User); err == nil || !strings.Contains(err.Error(), "unsealed jobs") {
				t.Errorf("with an unsealed job: %v", err)
			}
		}
		expectAudited(g, audit.Filter{Kinds: []audit.Kind{audit.Leave}}, "leave alice")
		expectKeyState(g, g.User.Identity.ID(), "left-unrevoked")
		j.Await(time.Minute)
		if err := resign(idle); err != nil || calls(idle.Dialer, g.Agents[0]) == nil {
			t.Errorf("a login without jobs still has access: %v", err)
		}
		j.Cancel()
		time.Sleep(time.Minute)
		if err := resign(g.User); err != nil {
			t.Errorf("with only a cancelled job: %v", err)
		}
		expectKeyState(g, g.User.Identity.ID(), "left")
	})
}

func TestRevocationsOutliveTheirIssuer(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		gone, ends := jobs.KeyID{1}, g.Coordinator.Node().Identity().Caller().IssuerEnds
		ids := []jobs.KeyID{g.Agents[0].Node().ID(), g.Agents[1].Node().ID()}
		revoke(g, &gridv1.RevokeRequest{Key: gone.String()})
		pause(g, time.Until(ends)+day, g.Reissue)
		for i, id := range ids {
			approve(g, id)
			g.Agents[i].Start()
		}
		g.Add(peer.AlwaysOn).Start()
		g.Eventually(2*spreads, "all have a list by the new issuer", func() bool {
			return !slices.ContainsFunc(g.On(), func(m *gridtest.Machine) bool {
				list := m.Node().Revocations()
				return !list.Has(gone) || !list.IssuerEnds().After(ends)
			})
		})
		g.AwaitPool(3)
	})
}

func TestRestoredSnapshot(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		spec := identity.TokenSpec{Grant: identity.Grant{Role: peer.Submitter}}
		used, revoked, gone := g.Token(spec), g.Token(spec), jobs.KeyID{1}
		on, off := g.Agents[1].Node().ID(), g.Agents[2].Node().ID()
		warned := func() bool {
			return strings.Contains(strings.Join(statusOf(t, g.Coordinator).GetCoordinator().GetProblems(), ""), "restored from a backup or snapshot")
		}
		time.Sleep(time.Minute)
		restore := g.Coordinator.Snapshot()

		g.Agents[2].Stop()
		time.Sleep(time.Minute)
		_, err := tokensClient(g).Revoke(g.T.Context(), &gridv1.TokenRequest{Token: revoked})
		if err := errors.Join(err, g.Redeem(used)); err != nil {
			t.Fatal(err)
		}
		setDrained(g, on, true, true)
		setDrained(g, off, true, false)
		revoke(g, &gridv1.RevokeRequest{Key: gone.String()})
		g.Coordinator.Stop()
		g.Coordinator.Start()
		if time.Sleep(peer.CheckInEvery); warned() {
			t.Error("a restart is reported as a restored snapshot")
		}

		pause(g, time.Hour, restore)
		if err := g.Redeem(used); jobs.KindOf(err) != jobs.Unavailable || !strings.Contains(err.Error(), "no agent has confirmed") {
			t.Errorf("before any agent is on: %v", err)
		}
		g.Agents[0].Start()
		for _, token := range []string{used, revoked} {
			if err := g.Redeem(token); jobs.KindOf(err) != jobs.Denied {
				t.Errorf("got %v, expected a refusal", err)
			}
		}
		if !warned() || !g.Coordinator.Node().Revocations().Has(gone) {
			t.Errorf("warned: %t; revoked: %v", warned(), g.Coordinator.Node().Revocations().All())
		}
		expectAudited(g, audit.Filter{Kinds: []audit.Kind{audit.Restored}}, "restored")
		time.Sleep(time.Second)
		fresh := g.Token(spec)
		g.Agents[1].Start()
		g.Agents[2].Start()
		time.Sleep(2 * peer.CheckInEvery)
		for _, m := range g.Agents[1:] {
			if !m.Node().Grid().Drained {
				t.Errorf("the drain of %s was undone", m.IP)
			}
		}
		if err := g.Redeem(fresh); err != nil {
			t.Errorf("a new token: %v", err)
		}
		if setDrained(g, on, false, true); g.Agents[1].Node().Grid().Drained {
			t.Error("the machine cannot be undrained")
		}
	})
}
