package gridtest_test

import (
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/release/releasetest"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/testenv"
)

// An operator has also drained one of the two old PCs, and only that drain outlasts the upgrade.
func TestTooOldAgentIsDrainedUntilItsUpgrade(t *testing.T) {
	testenv.Slow(t)
	const tooOldVersion = "0.0.1935"
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		o.addAwake(2)
		old, suspect := o.Add(peer.Office), o.Add(peer.Office)
		for _, m := range []*gridtest.Machine{old, suspect} {
			m.Owner, m.Version = &gridtest.Owner{}, tooOldVersion
			o.install(m)
			m.Start()
		}
		o.wait(untilAway)
		setDrained(o.Grid, suspect.Node().ID(), true, true)
		setDrained(o.Grid, old.Node().ID(), false, true)
		o.Coordinator.Stop()
		o.Coordinator.Start()
		o.wait(2 * peer.CheckInEvery)
		expectWork := func(step string, onOld bool) {
			j := o.submit(40, time.Minute)
			o.await(time.Hour, "the job ends", j.Done)
			if j.Complete(); j.RanOn(old) > 0 != onOld || j.RanOn(suspect) > 0 {
				t.Errorf("%s: the old PC ran %d units, and the operator's %d", step, j.RanOn(old), j.RanOn(suspect))
			}
			problems := strings.Join(statusOf(t, o.Coordinator).GetCoordinator().GetProblems(), "\n")
			if strings.Contains(problems, "on 1 of 4 agents, gridagent is older than 0.0.2103") == onOld || !strings.Contains(problems, "1 of 4 agents drained") {
				t.Errorf("%s: the problems are: %s", step, problems)
			}
		}
		expectWork("before the upgrade", false)

		o.start(releasetest.New(smallPackage, newVersion, oldVersion, tooOldVersion))
		o.awaitStatus(time.Hour, "done ()")
		o.wait(2 * peer.CheckInEvery)
		expectWork("after the upgrade", true)
	})
}
