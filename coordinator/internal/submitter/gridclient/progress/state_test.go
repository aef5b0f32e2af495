package progress

import "testing"

func TestStateOf(t *testing.T) {
	for _, c := range []struct {
		accepted, open uint64
		held           bool
		want           string
	}{
		{9, 1, false, StateRunning},
		{9, 1, true, StateHeld},
		{10, 0, true, StateDone},
		{9, 0, true, StateIncomplete},
	} {
		if got := StateOf(10, c.accepted, c.open, c.held); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
