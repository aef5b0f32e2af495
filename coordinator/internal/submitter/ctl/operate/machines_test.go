package operate

import (
	"runtime"
	"strings"
	"testing"

	"idlegrid/jobs"
)

func inventoryMachine(digit byte, host, state string, successors ...machineView) machineView {
	m := machineView{id: jobs.AgentID{digit}, Host: host, State: state}
	for _, successor := range successors {
		m.Gone, m.Successors = "replaced", append(m.Successors, successor.ID)
	}
	m.ID = m.id.String()
	return m
}

func TestHostNameMeansTheLiveMachine(t *testing.T) {
	live, twin := inventoryMachine(1, "pc.example.org", "on"), inventoryMachine(2, "PC.example.org", "off")
	ghost := inventoryMachine(3, "pc.example.org", "off", live)
	for name, c := range map[string]struct {
		among         []machineView
		name          string
		want, skipped string
	}{
		"a replaced machine is skipped": {[]machineView{ghost, live}, "pc", "01000000", "03000000"},
		"its ID still names it":         {[]machineView{ghost, live}, "030000", "03000000", ""},
		"so does its name in a group":   {[]machineView{ghost}, "pc", "03000000", ""},
		"a sleeping PC is not skipped":  {[]machineView{ghost, live, twin}, "pc", "name one by its ID: 01000000 (on), 02000000 (off)", ""},
		"an empty name":                 {[]machineView{inventoryMachine(4, "", "on")}, "", "gridctl nodes --all lists the machines", ""},
	} {
		found, skipped, err := findMachine(c.among, c.name)
		got := found.id.Short()
		if err != nil {
			got = jobs.HintOf(err)
		}
		var ids []string
		for _, m := range skipped {
			ids = append(ids, m.id.Short())
		}
		if got != c.want || strings.Join(ids, " ") != c.skipped {
			t.Errorf("%s: %s, skipping %v", name, got, ids)
		}
	}
}

func TestHostNameAdmitsNoUnconfirmedMachine(t *testing.T) {
	successor, hexSuccessor := inventoryMachine(1, "pc.example.org", "on"), inventoryMachine(2, "020000", "on")
	all := []machineView{
		successor, inventoryMachine(3, "pc.example.org", "off", successor),
		hexSuccessor, inventoryMachine(4, "020000", "off", hexSuccessor),
		inventoryMachine(5, "server", "on"), inventoryMachine(6, "0a000000.example.org", "on"),
	}
	change := groupChange{submitters: []string{`CORP\Ann Lee`}, confirm: true}
	for _, c := range []struct{ names, ids, refusal string }{
		{"server 010000 030000", "05000000 01000000 03000000", ""},
		{"server PC", "05000000 01000000", "01000000 (on) has joined with the host name of pc.example.org (03000000)"},
		{"pc.example.org", "01000000", "has joined with the host name"},
		{"020000", "02000000", "has joined with the host name"},
		{"0A000000", "06000000", ""}, // an asset tag
	} {
		var matches []machineMatch
		for name := range strings.FieldsSeq(c.names) {
			m, earlier, err := findMachine(all, name)
			if err != nil {
				t.Fatal(err)
			}
			matches = append(matches, machineMatch{m, name, earlier})
		}
		machines, err := confirmedMachines(matches, "group add hr", change.flags()...)
		var admitted []string
		for _, m := range machines {
			admitted = append(admitted, m.id.Short())
		}
		if c.refusal == "" {
			if err != nil || strings.Join(admitted, " ") != c.ids {
				t.Errorf("%s: admitted %v, %v", c.names, admitted, err)
			}
			continue
		}
		command := "gridctl group add hr " + c.ids + ` --submitter 'CORP\Ann Lee' --confirm`
		if runtime.GOOS == "windows" {
			command = strings.ReplaceAll(command, "'", `"`)
		}
		if err == nil || len(admitted) > 0 || !strings.Contains(err.Error(), c.refusal) || !strings.HasSuffix(jobs.HintOf(err), command) {
			t.Errorf("%s: admitted %v, %v; hint: %s", c.names, admitted, err, jobs.HintOf(err))
		}
	}
}
