package gridtest_test

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

func inventoryClient(g *gridtest.Grid) gridv1.InventoryClient {
	g.T.Helper()
	conn, err := g.NewUser(peer.Operator, "it").Dialer.Conn(g.Coordinator.Node().Address(), g.Coordinator.Node().ID())
	if err != nil {
		g.T.Fatal(err)
	}
	return gridv1.NewInventoryClient(conn)
}

func inventoryEntry(g *gridtest.Grid, id jobs.AgentID) *gridv1.EnrolledMachine {
	g.T.Helper()
	return entryFrom(g, inventoryClient(g), id)
}

// entryFrom is inventoryEntry for polls, which would use up the addresses for new users.
func entryFrom(g *gridtest.Grid, client gridv1.InventoryClient, id jobs.AgentID) *gridv1.EnrolledMachine {
	g.T.Helper()
	reply, err := client.List(g.T.Context(), &gridv1.InventoryRequest{WithLeft: true})
	if err != nil {
		g.T.Fatal(err)
	}
	for _, m := range reply.GetMachines() {
		if jobs.AgentID(m.GetId()) == id && !m.GetLeft() {
			return m
		}
	}
	return nil
}

func setDrained(g *gridtest.Grid, id jobs.AgentID, drained, wantApplied bool) {
	g.T.Helper()
	reply, err := inventoryClient(g).Drain(g.T.Context(), &gridv1.DrainRequest{Id: id[:], Drained: drained})
	if err != nil || reply.GetApplied() != wantApplied {
		g.T.Fatalf("drained %t: %v, %v", drained, reply, err)
	}
}

func restartWithDamagedRecords(g *gridtest.Grid) {
	g.T.Helper()
	g.Coordinator.Stop()
	if err := os.Truncate(filepath.Join(g.Coordinator.State, "records.db"), 100); err != nil {
		g.T.Fatal(err)
	}
	g.Coordinator.Start()
}

// TestInventoryShowsNoPresence: an entry stays the same whatever the machine offers, and whenever it was last on.
func TestInventoryShowsNoPresence(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		m := g.Agents[0]
		id := m.Node().ID()
		time.Sleep(time.Second)
		want := inventoryEntry(g, id)
		if d := want.GetEntry().GetDetails(); !want.GetOn() || d.GetHost() == "" || d.GetSandbox() != "off" {
			t.Fatalf("entry: %v", want)
		}
		if err := m.Node().Offer(0); err != nil {
			t.Fatal(err)
		}
		time.Sleep(peer.CheckInEvery)
		if got := inventoryEntry(g, id); !proto.Equal(got, want) {
			t.Errorf("while it offers nothing: %v, expected %v", got, want)
		}
		m.Stop()
		g.Coordinator.Stop()
		g.Coordinator.Start()
		want.On = false
		if got := inventoryEntry(g, id); !proto.Equal(got, want) {
			t.Errorf("while it is off: %v, expected %v", got, want)
		}
	})
}

func TestRemoteDrain(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		m := g.Agents[0]
		id := m.Node().ID()
		g.Work(gridtest.Takes(time.Minute))
		j := g.Submit(60)
		g.Eventually(time.Minute, "it works", func() bool { return len(g.InHand(m)) > 0 })
		setDrained(g, id, true, true)
		staysDrained := func(when string) {
			t.Helper()
			time.Sleep(30 * time.Second)
			g.AwaitPool(2)
			if self, _ := m.Node().Member(id); len(g.InHand(m)) > 0 || self.Cores > 0 || !self.Draining {
				t.Fatalf("%s: %+v runs %v", when, self, g.InHand(m))
			}
		}
		staysDrained("at first")
		g.Coordinator.Stop()
		m.Stop()
		m.Start()
		staysDrained("after a restart without the coordinator")
		restartWithDamagedRecords(g)
		time.Sleep(2 * time.Minute)
		staysDrained("after the inventory was lost")
		m.Stop()
		setDrained(g, id, false, false)
		m.Start()
		g.AwaitPool(3)
		g.Eventually(2*time.Minute, "it works again", func() bool { return len(g.InHand(m)) > 0 })
		j.Await(time.Hour)
		j.Complete()
	})
}

func TestClonesAreNamed(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		m := g.Agents[0]
		problem := func() string {
			time.Sleep(30 * time.Second)
			all := statusOf(t, g.Coordinator).GetCoordinator().GetProblems()
			return strings.Join(slices.DeleteFunc(all, func(p string) bool { return !strings.Contains(p, "cloned") }), "")
		}
		time.Sleep(time.Second)
		m.Cut()
		m.Move()
		m.Start()
		if p := problem(); p != "" {
			t.Errorf("after a move: %s", p)
		}
		clone := m.Clone()
		clone.Start()
		for _, text := range []string{problem(), strings.Join(m.Node().Status().GetClones(), ""), strings.Join(clone.Node().Status().GetClones(), "")} {
			if !strings.Contains(text, m.Node().Address()) || !strings.Contains(text, clone.Node().Address()) {
				t.Errorf("%q does not name both machines", text)
			}
		}
		clone.Stop()
		clone.Wipe()
		clone.Enrol(identity.Grant{Role: peer.Agent, Class: peer.AlwaysOn})
		clone.Start()
		if p := problem(); p != "" {
			t.Errorf("after the copy has joined with its own key: %s", p)
		}
	})
}

func TestRevocationRotatesGossipKey(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		stolen, on, off := g.Agents[0], g.Agents[1], g.Agents[2]
		off.Stop()
		revoke(g, &gridv1.RevokeRequest{Key: stolen.Node().ID().String()})
		time.Sleep(5 * time.Second)
		key := on.Node().Grid().PacketKey
		if key.Epoch != 1 || stolen.Node().Grid().PacketKey.Epoch != 0 || inventoryEntry(g, stolen.Node().ID()) != nil {
			t.Fatalf("epoch %d, and %d on the revoked machine", key.Epoch, stolen.Node().Grid().PacketKey.Epoch)
		}
		stolen.Stop()
		g.Coordinator.Stop()
		off.Start() // it cannot get the new key yet
		time.Sleep(5 * time.Minute)
		g.AwaitPool(2)
		g.Coordinator.Wipe("key.pem", "issuing.pem", "root.pem")
		g.Coordinator.Start()
		g.Eventually(10*time.Minute, "the restored coordinator hands out the same key", func() bool {
			return reflect.DeepEqual(off.Node().Grid().PacketKey, key)
		})
		g.AwaitPool(2)
		g.Submit(4).Await(time.Minute)
	})
}

func TestDamagedRecordsReviveNoToken(t *testing.T) {
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		spec := identity.TokenSpec{Grant: identity.Grant{Role: peer.Agent, Class: peer.Office}, Uses: 2}
		used, revoked := g.Token(spec), g.Token(spec)
		self := g.Coordinator.Node()
		conn, err := self.Dialer.Conn(self.Address(), self.ID())
		if err == nil {
			_, err = gridv1.NewTokensClient(conn).Revoke(g.T.Context(), &gridv1.TokenRequest{Token: revoked})
		}
		if err := errors.Join(err, g.Redeem(used), g.Redeem(used)); err != nil {
			t.Fatal(err)
		}
		restartWithDamagedRecords(g)
		for _, token := range []string{used, revoked} {
			if err := g.Redeem(token); jobs.KindOf(err) != jobs.Denied {
				t.Errorf("got %v, expected a refusal", err)
			}
		}
		if err := g.Redeem(g.Token(spec)); err != nil {
			t.Errorf("a new token: %v", err)
		}
	})
}

func TestReportedDetails(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		time.Sleep(time.Second)
		for _, m := range g.Agents[:2] {
			details := &gridv1.MachineDetails{Host: "pc\n" + strings.Repeat("ä", 1000), NativePlatform: "win-64"}
			if _, err := m.Node().SendCheckIn(g.T.Context(), &gridv1.CheckInRequest{Details: details}); err != nil {
				t.Fatal(err)
			}
			if host := inventoryEntry(g, m.Node().ID()).GetEntry().GetDetails().GetHost(); host != "pc?"+strings.Repeat("ä", 126) {
				t.Errorf("host name %q", host)
			}
			m.Stop()
		}
		reply, err := inventoryClient(g).Platforms(g.T.Context(), &gridv1.InventoryRequest{})
		if !slices.Equal(reply.GetNative(), []string{"win-64"}) || len(reply.GetPackagesTested()) > 0 {
			t.Errorf("platforms: %v, %v", reply, err)
		}
		if _, err := g.Agents[2].Node().SendCheckIn(g.T.Context(), &gridv1.CheckInRequest{Details: &gridv1.MachineDetails{NativePlatform: "win-64", PackagesTested: true}}); err != nil {
			t.Fatal(err)
		}
		reply, err = inventoryClient(g).Platforms(g.T.Context(), &gridv1.InventoryRequest{})
		if !slices.Equal(reply.GetPackagesTested(), []string{"win-64"}) {
			t.Errorf("platforms after a PC has tested packages: %v, %v", reply, err)
		}
	})
}

func TestStatusCallsADrainedAgentDrained(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		setDrained(g, g.Agents[0].Node().ID(), true, true)
		time.Sleep(time.Minute)
		problems := strings.Join(statusOf(t, g.Coordinator).GetCoordinator().GetProblems(), "\n")
		if !strings.Contains(problems, "1 of 3 agents drained") || strings.Contains(problems, "draining") {
			g.T.Errorf("problems: %s", problems)
		}
	})
}
