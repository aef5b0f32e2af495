package node

import (
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/rpc"
)

func TestCheckLockout(t *testing.T) {
	grid := identitytest.NewGrid(t)
	coordinator, pc := grid.Role(peer.Coordinator, ""), grid.Agent()
	list, err := grid.Revoke([]identity.Revocation{{Key: pc.ID(), Since: time.Now()}})
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		server               *identity.Identity // at the coordinator's address
		off, refuses, stored bool
		want                 string
	}{
		"accepted":            {server: coordinator},
		"offline":             {server: coordinator, off: true},
		"refused by an agent": {server: grid.Agent(), refuses: true},
		"another grid":        {server: identitytest.NewGrid(t).Role(peer.Coordinator, "")},
		"refused":             {server: coordinator, refuses: true, want: "the grid refuses the key " + pc.ID().Short()},
		"known and offline":   {server: coordinator, off: true, stored: true, want: "the key " + pc.ID().Short() + " was revoked"},
	} {
		t.Run(name, func(t *testing.T) {
			tcp, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			options := rpc.ListenOptions{Identity: func() *identity.Identity { return test.server }, Log: slog.New(slog.DiscardHandler)}
			if test.refuses {
				options.Accept.Revoked = list.Check
			}
			listener := rpc.Listen(tcp, options)
			defer listener.Close()
			dir := identitytest.Folder(t)
			err = errors.Join(pc.Save(dir), SaveGrid(dir, Grid{Coordinators: []string{tcp.Addr().String()}}))
			if test.stored {
				err = errors.Join(err, SaveRevocations(dir, list))
			}
			if test.off {
				err = errors.Join(err, listener.Close())
			}
			if err != nil {
				t.Fatal(err)
			}
			err = CheckLockout(t.Context(), dir.Name())
			if (err != nil) != (test.want != "") || err != nil && (!strings.HasPrefix(err.Error(), test.want) || !strings.HasSuffix(err.Error(), howToRejoin)) {
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
}
