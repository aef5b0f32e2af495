package harvest

import "testing"

func TestWithoutState(t *testing.T) {
	for _, rule := range []Rule{{Text: "some reason"}, {Name: RulePause, Text: "some reason"}} {
		if got := WithoutState(sentence(rule)); got != "Some reason" {
			t.Errorf("%+v: got %q", rule, got)
		}
	}
}
