package preflight

import (
	"testing"

	"idlegrid/jobs/tools"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestProgramCount(t *testing.T) {
	mixed := &gridv1.ProgramCounts{LinuxMachines: 7, OtherMachines: 10, Reported: []*gridv1.ProgramCount{{Name: "gs", Found: 1, Missing: 2}}}
	for name, c := range map[string]struct {
		reply   *gridv1.ProgramCounts
		program string
		want    tools.Count
	}{
		"no PCs":       {&gridv1.ProgramCounts{}, "gs", tools.Count{}},
		"reported":     {mixed, "gs", tools.Count{Have: 1, Lack: 12, Unknown: 4}},
		"not reported": {mixed, "R", tools.Count{Lack: 10, Unknown: 7}},
	} {
		if got := programCount(c.reply, c.program); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
