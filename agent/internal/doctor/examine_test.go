package doctor

import (
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/rpc"
)

func TestWrongDateIsAClockFault(t *testing.T) {
	for days, want := range map[int][]check{-30: {clock, service}, 0: {service}, 30: {clock, service}} {
		var pc, server *identity.Identity
		gridTime := time.Now().AddDate(0, 0, days)
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(gridTime))
			grid := identitytest.NewGrid(t)
			pc, server = grid.Agent(), grid.Role(peer.Coordinator, "")
		})
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listener := rpc.Listen(tcp, rpc.ListenOptions{
			Identity: func() *identity.Identity { return server }, Accept: identity.Accept{Anonymous: true}, Log: slog.New(slog.DiscardHandler),
		})
		t.Cleanup(func() { listener.Close() })
		state := identitytest.Folder(t)
		if err := errors.Join(pc.Save(state), node.SaveGrid(state, node.Grid{Coordinators: []string{tcp.Addr().String()}})); err != nil {
			t.Fatal(err)
		}
		findings, err := Examine(t.Context(), Options{
			State: state.Name(), Listen: "127.0.0.1:0", Free: func() (int64, int64, error) { return lowDisk, 0, nil },
		})
		var faults []check
		for _, f := range findings {
			if f.GetResult() == Fault {
				faults = append(faults, check(f.GetCheck()))
			}
		}
		if err != nil || !slices.Equal(faults, want) {
			t.Errorf("the grid is %d days ahead: got %v, %v; want faults of %v", days, findings, err, want)
		}
	}
}

func TestCertificateFaultsNameTheirCause(t *testing.T) {
	grid := identitytest.NewGrid(t)
	server := grid.Role(peer.Coordinator, "")
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener := rpc.Listen(tcp, rpc.ListenOptions{
		Identity: func() *identity.Identity { return server }, Accept: identity.Accept{Anonymous: true, Expired: true}, Log: slog.New(slog.DiscardHandler),
	})
	defer listener.Close()
	pc := identitytest.Postdate(t, grid.Authority, grid.Agent(), 55*24*time.Hour)
	for refusal, want := range map[string]string{"": "not valid before", "run `gridcoordinator approve`": "gridcoordinator approve"} {
		state := identitytest.Folder(t)
		known := node.Grid{Coordinators: []string{tcp.Addr().String()}, RenewalRefused: refusal}
		if err := errors.Join(pc.Save(state), node.SaveGrid(state, known)); err != nil {
			t.Fatal(err)
		}
		findings, err := Examine(t.Context(), Options{
			State: state.Name(), Listen: "127.0.0.1:0", Free: func() (int64, int64, error) { return lowDisk, 0, nil },
		})
		i := slices.IndexFunc(findings, func(f *Finding) bool { return f.GetResult() == Fault })
		if err != nil || i < 0 || check(findings[i].GetCheck()) != certificate || !strings.Contains(findings[i].GetDetail(), want) {
			t.Errorf("got %v, %v; want a fault of the certificate with %q", findings, err, want)
		}
	}
}
