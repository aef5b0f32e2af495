package operate

import (
	"fmt"
	"slices"
	"testing"

	"idlegrid/coordinator/internal/why"
)

func TestProblemNotesGroupMachines(t *testing.T) {
	common := why.Problem{Code: "dns", Text: "no name", Remedy: "add it"}
	machines := make([]machineView, 7)
	for i := range machines {
		machines[i] = machineView{Host: fmt.Sprint("pc", i), Problems: []why.Problem{common}}
	}
	machines[6].Problems = append(machines[6].Problems, why.Problem{Code: "noexec", Fault: true, Text: "no programs", Remedy: "remount"})
	if got, want := problemNotes(machines), []string{
		"fault on pc6: no programs\n  remedy: remount",
		"warning on pc0, pc1, pc2, pc3, pc4 and 2 more, which -o wide shows with dns: no name\n  remedy: add it",
	}; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	if got := problemCodes(append(machines[6].Problems, common)); got != "dns,noexec" {
		t.Errorf("got %q", got)
	}
}
