package inventory

import (
	"slices"
	"testing"

	gridv1 "idlegrid/proto/grid/v1"
)

func TestSanitizePrograms(t *testing.T) {
	d := sanitize(&gridv1.MachineDetails{ProgramsFound: []string{"gs", "gs", "unlisted", "\x1b"}, ProgramsMissing: []string{"gs", "R", "R", ""}})
	if !slices.Equal(d.GetProgramsFound(), []string{"gs"}) || !slices.Equal(d.GetProgramsMissing(), []string{"R"}) {
		t.Errorf("got %v", d)
	}
}

func TestMachinesWhoseProgramsCount(t *testing.T) {
	type details = gridv1.MachineDetails
	type entry = gridv1.MachineEntry
	ready := &details{Sandbox: "ready", NativePlatform: "linux-64"}
	for name, c := range map[string]struct {
		entry        *entry
		off          bool
		linux, other uint32
	}{
		"Linux":                   {entry: &entry{Details: ready}, linux: 1},
		"asleep":                  {entry: &entry{Details: ready}, off: true, linux: 1},
		"drained":                 {entry: &entry{Details: ready, Drained: new(true)}},
		"store-only":              {entry: &entry{Details: &details{Sandbox: "ready", NativePlatform: "linux-64", StoreOnly: true}}},
		"Windows":                 {entry: &entry{Details: &details{Sandbox: "ready", NativePlatform: "win-64"}}, other: 1},
		"native jobs off":         {entry: &entry{Details: &details{Sandbox: "off"}}},
		"broken sandbox":          {entry: &entry{Details: &details{Sandbox: "unavailable"}}},
		"Linux before check-in":   {entry: &entry{Details: &details{Platform: "linux/amd64"}}, linux: 1},
		"Windows before check-in": {entry: &entry{Details: &details{Platform: "windows/amd64"}}},
		"no entry":                {linux: 1},
		"no entry, and off":       {off: true},
	} {
		got := countPrograms([]*gridv1.EnrolledMachine{{Entry: c.entry, On: !c.off}})
		if got.GetLinuxMachines() != c.linux || got.GetOtherMachines() != c.other || len(got.GetReported()) > 0 {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
