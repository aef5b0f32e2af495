package preflight

import (
	"strings"
	"testing"

	gridv1 "idlegrid/proto/grid/v1"
)

func TestGroupWarnings(t *testing.T) {
	type machines []*gridv1.GroupMachine
	var (
		pc, outdated     = &gridv1.GroupMachine{}, &gridv1.GroupMachine{AlwaysOn: true, Outdated: true}
		server, off      = &gridv1.GroupMachine{AlwaysOn: true}, &gridv1.GroupMachine{AlwaysOn: true, Off: true}
		replaced, absent = &gridv1.GroupMachine{AlwaysOn: true, Successors: [][]byte{{1}}}, &gridv1.GroupMachine{AbsentSince: 1}
	)
	for name, c := range map[string]struct {
		machines machines
		want     []string
	}{
		"no machines":        {nil, nil},
		"one server is on":   {machines{server, off, pc}, nil},
		"only PCs":           {machines{pc}, []string{"has no always-on machine"}},
		"an outdated server": {machines{pc, outdated}, []string{"too old on 1 of the 2 machines", "has no always-on machine"}},
		"the server is off":  {machines{pc, off}, []string{"no always-on machine of group hr is on"}},
		"all are off":        {machines{off}, []string{"are off: its jobs wait"}},
		"some are gone":      {machines{pc, replaced}, []string{"gridctl replace", "has no always-on machine"}},
		"all are gone":       {machines{replaced, absent}, []string{"all machines of group hr are gone", "gridctl replace", "revoke --left"}},
		"many are gone":      {machines{server, absent, absent, absent, absent}, []string{"off since", "off since", "off since", "4 machines"}},
	} {
		got := GroupWarnings(&gridv1.GroupState{Name: "hr", Machines: c.machines})
		if len(got) != len(c.want) {
			t.Errorf("%s: %q", name, got)
			continue
		}
		for i, text := range got {
			if !strings.Contains(text, c.want[i]) {
				t.Errorf("%s: %q lacks %q", name, text, c.want[i])
			}
		}
	}
}
