package why

import "testing"

func TestCommandIsMissingOnlyIfNoOtherPCCouldRunTheJob(t *testing.T) {
	for other, want := range map[string]bool{"sandbox": true, "scripts": true, "installing": false, "fault": false} {
		e := Explanation{Reasons: []Reason{{Code: "command", Agents: 1}, {Code: other, Agents: 1}}}
		if got := e.CommandMissing(); got != want {
			t.Errorf("with another PC that says %s: got %t", other, got)
		}
	}
}

func TestRegionIsMissingOnlyIfNoOtherPCCouldRunTheJob(t *testing.T) {
	for other, want := range map[string]bool{"sandbox": true, "command": true, "version": true, "none": false} {
		e := Explanation{Reasons: []Reason{{Code: "region", Agents: 1}, {Code: other, Agents: 1}}}
		if got := e.RegionMissing(); got != want || e.CommandMissing() {
			t.Errorf("with another PC that says %s: got %t, %t", other, got, e.CommandMissing())
		}
	}
}
