package gridtest_test

import (
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// If no agent is left to confirm an older token, the error names a way out, and that works.
func TestOlderTokenAfterAllAgentsAreScrapped(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		token, scrapped := g.Token(identity.TokenSpec{Grant: identity.Grant{Role: peer.Submitter}}), g.Agents[0].Node().ID()
		time.Sleep(time.Minute)
		g.Agents[0].Stop()
		g.Coordinator.Stop()
		g.Coordinator.Start()
		if hint := jobs.HintOf(g.Redeem(token)); !strings.Contains(hint, "revokes their keys and restarts the coordinator") {
			t.Errorf("the hint is %q", hint)
		}
		revoke(g, &gridv1.RevokeRequest{Key: scrapped.String()})
		g.Coordinator.Stop()
		g.Coordinator.Start()
		if err := g.Redeem(token); err != nil {
			t.Error(err)
		}
	})
}
