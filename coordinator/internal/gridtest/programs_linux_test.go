package gridtest_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/preflight"
	"idlegrid/jobs"
	"idlegrid/jobs/tools"
)

func withPrograms(programs ...string) func(*gridtest.Machine) {
	return func(m *gridtest.Machine) {
		m.Native, m.InstalledPrograms = func() error { return nil }, func() []string { return programs }
	}
}

func expectFFmpeg(g *gridtest.Grid, when, group string, want tools.Count) {
	g.T.Helper()
	withClient(g, g.User, func(ctx context.Context, c *gridclient.Client) error {
		counts, err := preflight.CountPrograms(ctx, c.Conn, group, []string{"ffmpeg"})
		if counts["ffmpeg"] != want {
			g.T.Errorf("%s: got %+v, want %+v", when, counts, want)
		}
		return err
	})
}

func TestProgramsAreCounted(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		has, lacks := g.Agents[0], g.Agents[1] // The third agent reports no programs.
		changeGroup(g, true, lacks)
		expectFFmpeg(g, "without native jobs", "", tools.Count{})
		var installed atomic.Value
		installed.Store([]string{"gs"})
		withPrograms("ffmpeg")(has)
		lacks.InstalledPrograms = func() []string { return installed.Load().([]string) }
		allowNative(g, func() error { return nil })
		time.Sleep(5 * time.Second)
		installed.Store([]string{"ffmpeg"})
		time.Sleep(time.Minute)
		expectFFmpeg(g, "before the regular check-in", "", tools.Count{Have: 1, Lack: 1, Unknown: 1})
		expectFFmpeg(g, "in the group", "hr", tools.Count{Lack: 1})
		withClient(g, g.NewUser(peer.Submitter, "outsider"), func(ctx context.Context, c *gridclient.Client) error {
			if counts, err := preflight.CountPrograms(ctx, c.Conn, "hr", []string{"ffmpeg"}); jobs.KindOf(err) != jobs.Denied {
				t.Errorf("a submitter outside the group got %v, %v", counts, err)
			}
			return nil
		})
		time.Sleep(peer.CheckInEvery)
		if d := inventoryEntry(g, has.Node().ID()).GetEntry().GetDetails(); len(d.GetProgramsFound())+len(d.GetProgramsMissing()) > 0 {
			t.Errorf("an operator sees a PC's programs: %v", d)
		}
		expectFFmpeg(g, "after the regular check-in", "", tools.Count{Have: 2, Unknown: 1})
		setDrained(g, has.Node().ID(), true, true)
		expectFFmpeg(g, "after a drain", "", tools.Count{Have: 1, Unknown: 1})
	})
}

func TestProgramsOfSleepingPCsAreCounted(t *testing.T) {
	runNight(t, func(_ *testing.T, o *nightOffice) {
		o.addPC(peer.Office, homeSubnet, wakePolicy+"\nnative: true", withPrograms("ffmpeg"))
		o.addPC(peer.Office, homeSubnet, "native: true", withPrograms())
		o.AwaitPool(2)
		o.goHome(time.Minute)
		o.awaitAllAsleep(time.Hour)
		expectFFmpeg(o.Grid, "while the PCs sleep", "", tools.Count{Have: 1, Lack: 1})
		o.Coordinator.Stop()
		o.Coordinator.Start()
		expectFFmpeg(o.Grid, "after a restart", "", tools.Count{Have: 1, Lack: 1})
		o.Coordinator.Stop()
		for _, m := range o.pcs {
			m.Cut()
		}
		time.Sleep(6 * 24 * time.Hour)
		o.Coordinator.Start()
		expectFFmpeg(o.Grid, "after six days, when only one PC may be woken", "", tools.Count{Have: 1})
	})
}
