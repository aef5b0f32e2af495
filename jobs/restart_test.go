package jobs

import (
	"slices"
	"testing"
)

func TestRestartMessagesIn(t *testing.T) {
	stderr := []byte("[log]\n" + RestartLine("a[1]") + RestartLine("b"))
	if got := RestartMessagesIn(append(stderr, OmissionLine("c")...)); !slices.Equal(got, []string{"a[1]", "b"}) {
		t.Errorf("got %q", got)
	}
	if message := OmissionIn(stderr); message != "" {
		t.Errorf("%q is taken for an omission", message)
	}
}
