package browse

import (
	"fmt"
	"slices"
	"testing"

	"idlegrid/jobs/record"
)

func TestChoicesFitEveryUnit(t *testing.T) {
	var c contents
	for unit := range 3 {
		o := record.Outcome{Files: []record.File{
			{Path: fmt.Sprintf("%d/fit.json", unit)},
			{Path: fmt.Sprintf("a%d.log", unit)},
			{Path: fmt.Sprintf("b%d.log", unit)},
			{Path: fmt.Sprintf("out/r%d.csv", unit)},
			{Path: fmt.Sprint("out/s", unit)},
			{Path: "summary.csv"},
		}}
		c.add(o.Stream())
	}
	if got, want := c.choices(), []string{"**/*.json", "out/*.csv", "summary.csv"}; !slices.Equal(got, want) || c.printed || c.mostFiles != 6 {
		t.Errorf("got %q, want %q; printed: %v, most files: %d", got, want, c.printed, c.mostFiles)
	}
}
