package why

import "testing"

func TestSummaryOfAGroupsJobLeavesOutOtherAgents(t *testing.T) {
	outside := Reason{Code: "group", Agents: 40, Text: "outside"}
	for want, reasons := range map[string][]Reason{
		"no machine of its group that can run it is online":                {outside},
		"no machine of its group that can run it is online; old (1 agent)": {outside, {Code: "version", Agents: 1, Text: "old"}},
		"busy (2 agents)": {outside, {Code: "other_job", Agents: 2, Text: "busy"}},
	} {
		if got := Summary(reasons); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
