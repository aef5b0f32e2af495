package relay

import (
	"testing"

	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
)

func TestTunnelLimits(t *testing.T) {
	s := NewService(Options{})
	for i, want := range []int{maxLoginTunnels, maxTunnels - maxLoginTunnels, 0} {
		login := jobs.KeyID{byte(i)}
		for range want {
			if err := s.enter(login); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.enter(login); !rpc.IsBusy(err) {
			t.Errorf("login %d with %d tunnels: %v", i, want, err)
		}
	}
	s.leave(jobs.KeyID{})
	if err := s.enter(jobs.KeyID{}); err != nil {
		t.Errorf("after a tunnel has closed: %v", err)
	}
}
