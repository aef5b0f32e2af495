package jobfile_test

import (
	"strings"
	"testing"
)

func TestRangesAreNotExpandedIfTheirProductIsTooLarge(t *testing.T) {
	const yaml = "name: a\ncommand: echo\nunits: {parameters: {a: {from: 1, to: 1000000}, b: {from: 1, to: 1000000}}}"
	dir, problems := folder(t, nil), ""
	if allocations := testing.AllocsPerRun(1, func() { problems = problemsOf(t, dir, yaml) }); allocations > 100_000 {
		t.Errorf("%.0f allocations", allocations)
	}
	if !strings.Contains(problems, "units.parameters: gives more than 4000000 units") {
		t.Error(problems)
	}
}
