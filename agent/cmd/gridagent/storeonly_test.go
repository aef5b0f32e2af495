package main

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/node"
	"idlegrid/jobs/testenv"
)

// TestStoreOnlyScripts gives each script the state folders always-on and office, and the tokens office.token and submitter.token.
// It fails if a script sends one of these tokens.
func TestStoreOnlyScripts(t *testing.T) {
	coordinator, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	called := make(chan bool, 1)
	go func() {
		conn, err := coordinator.Accept()
		if called <- err == nil; err == nil {
			conn.Close()
		}
	}()
	t.Cleanup(func() {
		if coordinator.Close(); <-called {
			t.Error("a token of the wrong class was sent to the coordinator")
		}
	})
	grid := identitytest.NewGrid(t)
	join := func(work string, class peer.Class) error {
		state := filepath.Join(work, class.String())
		if err := os.Mkdir(state, 0o700); err != nil {
			return err
		}
		dir, err := os.OpenRoot(state)
		if err != nil {
			return err
		}
		id := grid.Identity(identity.Grant{Role: peer.Agent, Class: class})
		voucher, err := grid.Voucher(identity.Voucher{Key: id.Caller().Key, Role: peer.Agent, Class: class, NotAfter: id.Caller().NotAfter})
		return errors.Join(err, id.Save(dir), node.SaveGrid(dir, node.Grid{GossipKeys: [][]byte{make([]byte, 32)}, Voucher: voucher}), dir.Close())
	}
	mint := func(path string, grant identity.Grant) error {
		token, err := grid.Mint(identity.TokenSpec{Grant: grant, Addresses: []string{coordinator.Addr().String()}})
		return errors.Join(err, os.WriteFile(path, []byte(token), 0o600))
	}
	testscript.Run(t, testscript.Params{
		Dir:         "testdata/storeonly",
		WorkdirRoot: shortDir(t),
		Cmds:        map[string]func(*testscript.TestScript, bool, []string){"await": awaitSocket},
		Setup: func(env *testscript.Env) error {
			return errors.Join(join(env.WorkDir, peer.AlwaysOn), join(env.WorkDir, peer.Office),
				mint(filepath.Join(env.WorkDir, "office.token"), identity.Grant{Role: peer.Agent, Class: peer.Office}),
				mint(filepath.Join(env.WorkDir, "submitter.token"), identity.Grant{Role: peer.Submitter, Owner: "alice"}))
		},
	})
}

func TestFirstFreePort(t *testing.T) {
	var ports []int
	var networks []node.Network
	for range 3 {
		tcp, udp := testenv.ReservePort(t)
		ports, networks = append(ports, tcp.Addr().(*net.TCPAddr).Port), append(networks, node.Network{Listener: tcp, Packets: udp})
	}
	// The second port is free for TCP only, and the third for both protocols.
	if err := errors.Join(networks[1].Listener.Close(), networks[2].Listener.Close(), networks[2].Packets.Close()); err != nil {
		t.Fatal(err)
	}
	if port, err := firstFreePort("127.0.0.1", ports); port != ports[2] || err != nil {
		t.Errorf("got %d, %v; expected the last of %v", port, err, ports)
	}
	if _, err := firstFreePort("127.0.0.1", ports[:2]); err == nil || !strings.Contains(err.Error(), "no free port") {
		t.Errorf("with all ports taken: %v", err)
	}
}

func TestStoreQuota(t *testing.T) {
	for free, want := range map[int64]int64{-5 << 30: 1, 1 << 30: 1, 61 << 30: 30, 4 << 40: maxStoreGiB} {
		if got := storeQuota(free); got != want {
			t.Errorf("%d bytes free: got %d GiB, expected %d", free, got, want)
		}
	}
}
