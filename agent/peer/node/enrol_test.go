package node

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
)

// TestWrongDateIsAClockProblem uses a grid whose certificates were issued 30 days before or after this machine's date.
func TestWrongDateIsAClockProblem(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	log := slog.New(slog.DiscardHandler)
	for _, days := range []int{-30, 30} {
		var grid *identitytest.Grid
		var coordinator, agent *identity.Identity
		gridDate := time.Now().Round(0).AddDate(0, 0, days)
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(gridDate))
			grid = identitytest.NewGrid(t)
			coordinator, agent = grid.Role(peer.Coordinator, ""), grid.Agent()
		})
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(err)
		server := rpc.Listen(l, rpc.ListenOptions{Identity: func() *identity.Identity { return coordinator }, Accept: identity.Accept{Anonymous: true}, Log: log})
		addresses := []string{l.Addr().String()}
		token, err := grid.Mint(identity.TokenSpec{Grant: identity.Grant{Role: peer.Agent, Class: peer.Office}, Addresses: addresses})
		must(err)
		dir, err := os.OpenRoot(t.TempDir())
		must(err)

		got := map[string]error{"check": CheckCoordinator(t.Context(), jobs.DigestOf(grid.Root()), addresses[0])}
		_, _, got["join"] = Enrol(t.Context(), dir, token, nil, peer.Agent)
		if days < 0 { // the agent's certificate seems to have expired
			must(errors.Join(agent.Save(dir), SaveGrid(dir, Grid{Coordinators: addresses})))
			_, got["run"] = New(t.Context(), Options{State: dir.Name(), Log: log}, Hooks{})
		}
		for command, err := range got {
			if !errors.Is(err, identity.ErrClock) || !strings.HasPrefix(jobs.HintOf(err), "set this machine's date") {
				t.Errorf("%s, %d days: %v; hint: %s", command, days, err, jobs.HintOf(err))
			}
		}
		must(errors.Join(server.Close(), dir.Close()))
	}
}
