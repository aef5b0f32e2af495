package ctl

import (
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
)

func TestNodesSaysWhyAnOldAgentIsDrained(t *testing.T) {
	atDesk(t, 1, 3, func(d *desk) {
		const reason = "gridagent is older than 0.0.2103, so it is drained until it is upgraded"
		pc, operator := d.grid.Agents[0], &desk{t: d.t, login: d.grid.NewUser(peer.Operator, "it").Login()}
		install := func(version string) {
			pc.Stop()
			pc.Version = version
			pc.Start()
			time.Sleep(time.Minute)
		}
		install("0.0.2102")
		operator.expect(exitDone, "gridctl nodes").mustMention(d.t, reason, "remedy: upgrade gridagent")
		operator.expect(exitDone, "gridctl undrain "+pc.Node().ID().Short()).mustMention(d.t, "stays drained until its gridagent is upgraded")
		all := operator.expect(exitDone, "gridctl nodes --all -o wide")
		if all.mustMention(d.t, reason); strings.Count(all.stdout, "on,drained") != 1 || strings.Count(all.stdout, "too_old") != 1 {
			t.Errorf("the list is:\n%s", all.stdout)
		}
		d.submitHanging()
		if why := d.expect(exitDone, "gridctl why study").stdout; !strings.Contains(why, "gridagent is too old") {
			t.Errorf("the reasons are:\n%s", why)
		}
		install("0.0.0")
		for _, command := range []string{"gridctl nodes", "gridctl nodes --all"} {
			if r := operator.expect(exitDone, command); strings.Contains(r.stdout+r.stderr, "drain") {
				t.Errorf("%s after the upgrade:\n%s%s", command, r.stdout, r.stderr)
			}
		}
	})
}
