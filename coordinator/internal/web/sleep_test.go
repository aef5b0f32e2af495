package web

import (
	"testing"

	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func offlinePC(wake bool, unanswered uint32) map[jobs.AgentID]*gridv1.MachineEntry {
	return map[jobs.AgentID]*gridv1.MachineEntry{{0xee}: {Details: &gridv1.MachineDetails{Host: "pc-0142", Wake: wake}, UnansweredWakes: unanswered}}
}

func TestPoolPageNamesPCsThatIgnoreWakes(t *testing.T) {
	f := poolGrid()
	f.entries = offlinePC(true, 3)
	p := newPage(t, f, nil)
	logIn(t, p, operator()).sees("/pool?q=wake+unanswered", []string{"pc-0142 (ee000000) does not answer wake packets", "Wake-on-LAN", ">1 machine</a>"})
	logIn(t, p, submitter()).sees("/pool", nil, "pc-0142", "wake packets")
	f.entries = offlinePC(true, 2)
	logIn(t, p, operator()).sees("/pool?q=wake+yes", []string{"pc-0142"}, "wake packets")
}

func TestOverviewCountsSleepingPCs(t *testing.T) {
	const remedy = "gridagent join --wake"
	f := &fakeGrid{entries: offlinePC(false, 0)}
	logIn(t, newPage(t, f, nil), operator()).sees("/", []string{"1 office PC asleep or off", remedy}, "pc-0142")
	logIn(t, newPage(t, f, nil), submitter()).sees("/", nil, "Sleeping PCs")
	waits := func(o *Options) {
		o.Grid.Jobs = func() ([]Job, error) { return []Job{{Submitter: alice, State: Running, Units: 1}}, nil }
	}
	logIn(t, newPage(t, f, waits), submitter()).sees("/", []string{remedy}, "pc-0142")
	f.entries = offlinePC(true, 0)
	logIn(t, newPage(t, f, nil), operator()).sees("/", nil, "Sleeping PCs")
}

func TestJobPageCountsSleepingPCsOnlyWhileTheJobWaits(t *testing.T) {
	f := some()
	b, d := logIn(t, newPage(t, f, nil), submitter()), f.details
	d.Reasons, d.Offline = []why.Reason{{Code: "none", Agents: 3}, {Code: "memory", Agents: 1}}, why.Offline{WithoutWake: 5}
	b.sees("/jobs/"+d.ID.String(), []string{`id="why"`}, "asleep")
	d.Agents = 0
	b.sees("/jobs/"+d.ID.String(), []string{"5 office PCs asleep or off"})
}

func TestPoolPageShowsWakeLimits(t *testing.T) {
	f := poolGrid()
	f.entries = offlinePC(true, 0)
	f.entries[jobs.AgentID{0xee}].Details.WakeLimits = []string{"modern-standby"}
	p := newPage(t, f, nil)
	logIn(t, p, operator()).sees("/pool?q=wake+limited", []string{"pc-0142 (ee000000) has Modern Standby"}, "No answer to wake packets")
	logIn(t, p, submitter()).sees("/pool", nil, "Modern Standby")
}
