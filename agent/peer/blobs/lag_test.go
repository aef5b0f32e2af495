package blobs

import (
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

func TestLags(t *testing.T) {
	const slow, fast = 100 << 10, 8 << 20 // bytes a second
	holder := peer.Member{ID: jobs.AgentID{1}, Address: "10.0.1.1:1"}
	for name, test := range map[string]struct {
		rate, otherRate int64 // 0: no other holder was measured
		otherAddress    string
		inSubnet, want  bool
	}{
		"the only holder":             {slow, 0, "", false, true},
		"a fast holder":               {fast, 0, "", false, false},
		"behind a slow server link":   {slow, 2 * slow, "10.0.2.1:1", false, false},
		"slower than another":         {slow, fast, "10.0.2.1:1", false, true},
		"behind a slow branch link":   {slow, slow, "10.0.1.2:1", true, false},
		"slower than a neighbour":     {slow, fast, "10.0.1.2:1", true, true},
		"the first of its own subnet": {slow, slow, "10.0.2.1:1", true, true},
	} {
		var u holderRates
		if test.otherRate > 0 {
			u.lags(peer.Member{ID: jobs.AgentID{2}, Address: test.otherAddress}, 10*test.otherRate, 10*time.Second, false)
		}
		if u.lags(holder, 10*test.rate, 10*time.Second, test.inSubnet) != test.want {
			t.Errorf("%s: lags is %t", name, !test.want)
		}
		if hasNoComparison := test.otherRate == 0; hasNoComparison && u.lags(holder, 10*test.rate, 10*time.Second, test.inSubnet) {
			t.Errorf("%s: a second try", name)
		}
	}
}
