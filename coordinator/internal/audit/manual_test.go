package audit

import (
	"os"
	"strings"
	"testing"
)

// The table of events is written by hand, because the code does not know which fields an event has.
func TestManualHasEveryEvent(t *testing.T) {
	page, err := os.ReadFile("../../../deploy/docs/operate.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| Event | Further fields |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	for kind := range streamOfKind {
		if !strings.Contains(table, "`"+string(kind)+"`") {
			t.Errorf("the table of events in operate.md lacks %s", kind)
		}
	}
}
