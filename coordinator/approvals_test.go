package coordinator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/admission"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestAWaitingMachineIsNotAbsent(t *testing.T) {
	id, now := jobs.KeyID{0xab}, time.Now()
	machines := []*gridv1.EnrolledMachine{{
		Id: id[:], AbsentSince: now.Add(-119 * day).Unix(), Entry: &gridv1.MachineEntry{Details: &gridv1.MachineDetails{Host: "pc-7"}},
	}}
	waiting := []admission.WaitingKey{{Caller: identity.Caller{ID: id}, Reason: "has lapsed"}}
	want := []string{"pc-7 (ab000000) waits for approval, because it has lapsed; if you know this machine: gridcoordinator approve ab000000"}
	if got := machineProblems(machines, waiting, now); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	many := machineProblems(nil, slices.Repeat(waiting, 40), now)
	if len(many) != maxMachinesListed+1 || !strings.HasPrefix(many[maxMachinesListed], "40 machines") {
		t.Errorf("got %q", many)
	}
}
