package browse

import (
	"fmt"
	"slices"
	"testing"

	"idlegrid/jobs/record"
)

func TestChoicesFitEveryUnit(t *testing.T) {
	var c contents
	for unit := range 2 * maxCountedNames {
		o := record.Outcome{Files: []record.File{{Path: fmt.Sprintf("out/r%d.csv", unit)}, {Path: "summary.json"}}}
		c.add(o.Stream())
	}
	if got, want := c.choices(), []string{"**/*.csv", "summary.json"}; !slices.Equal(got, want) || c.printed || c.mostFiles != 2 {
		t.Errorf("got %q, want %q; printed: %v, most files: %d", got, want, c.printed, c.mostFiles)
	}
}
