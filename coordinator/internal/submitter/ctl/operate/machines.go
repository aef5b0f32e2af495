package operate

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

// minMachineDigits is how many digits of its ID name a machine.
const minMachineDigits = 6

func someMachines(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s: expected a host name or ID", cmd.CommandPath()), "gridctl nodes --all lists the machines")
}

// goneView is the part of a machine's JSON that says why it is not expected back.
type goneView struct {
	Gone        string   `json:"gone,omitempty"`         // replaced or absent
	Successors  []string `json:"successors,omitempty"`   // IDs
	AbsentSince string   `json:"absent_since,omitempty"` // a date

	goneText string // with the remedy
}

func newGoneView(id jobs.AgentID, host string, m why.MayBeGone) goneView {
	v := goneView{Gone: why.GoneState(m), AbsentSince: why.AbsentDate(m.GetAbsentSince()), goneText: why.DescribeGone(id[:], host, m)}
	v.Successors = lists.Map(m.GetSuccessors(), hex.EncodeToString)
	return v
}

// label returns a machine's host name and short ID.
func (m machineView) label() string {
	return fmt.Sprintf("%s (%s)", console.Clean(cmp.Or(m.Host, "machine")), m.id.Short())
}

// machineMatch is the machine that an argument names.
type machineMatch struct {
	machineView
	name    string
	earlier []machineView // the replaced machines that the name matches too
}

// lookUpEnrolled looks names up in the inventory, on behalf of a command. It fails if any name is wrong, so that a typo changes nothing.
func lookUpEnrolled(ctx context.Context, g *connection.Conn, command string, names []string) (matches []machineMatch, _ error) {
	all, err := fetchInventory(ctx, g, command)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(m machineView) bool { return m.State == "left" })
	for _, name := range names {
		m, earlier, err := findMachine(all, name)
		if err != nil {
			return nil, err
		}
		matches = append(matches, machineMatch{m, name, earlier})
	}
	return matches, nil
}

// findEnrolled is for commands that grant no access. It warns of each replaced machine that a host name has skipped.
func findEnrolled(ctx context.Context, con *console.Console, g *connection.Conn, command string, names []string) (machines []machineView, _ error) {
	matches, err := lookUpEnrolled(ctx, g, command, names)
	for _, m := range matches {
		for _, old := range m.earlier {
			con.Warnf("%s means %s, not its earlier entry: %s", m.name, m.id.Short(), old.goneText)
		}
		machines = append(machines, m.machineView)
	}
	return machines, err
}

// confirmedMachines is for commands that admit machines to groups. Any holder of a token can claim any host name, so it refuses
// one that may have been meant for another machine. The hint is the command with the machines' IDs, followed by flags.
func confirmedMachines(matches []machineMatch, command string, flags ...string) (machines []machineView, _ error) {
	var ids, problems []string
	for _, m := range matches {
		machines, ids = append(machines, m.machineView), append(ids, m.id.Short())
		if len(m.earlier) > 0 {
			problems = append(problems, fmt.Sprintf("%s has joined with the host name of %s", m.distinction(), m.earlier[0].label()))
		}
	}
	if len(problems) == 0 {
		return machines, nil
	}
	return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s needs an ID, because any machine can report any host name: %s", command, strings.Join(problems, "; ")),
		"gridcoordinator keys -o wide shows how each machine joined; if you recognize it, run: gridctl %s %s", command, strings.Join(append(ids, flags...), " "))
}

func (m machineView) hasID(prefix string) bool {
	return len(prefix) >= minMachineDigits && strings.HasPrefix(m.ID, strings.ToLower(prefix))
}

// findMachine returns the only machine that has a host name, with or without its domain, or whose ID begins with name. A host name
// means the live machine, so it skips the machines whose successor matches too.
func findMachine(all []machineView, name string) (found machineView, skipped []machineView, err error) {
	matches := slices.DeleteFunc(slices.Clone(all), func(m machineView) bool {
		short, _, _ := strings.Cut(m.Host, ".")
		return !m.hasID(name) && (name == "" || !strings.EqualFold(m.Host, name) && !strings.EqualFold(short, name))
	})
	var live []string
	for _, m := range matches {
		if !m.hasID(name) && slices.ContainsFunc(matches, func(other machineView) bool { return slices.Contains(m.Successors, other.ID) }) {
			skipped = append(skipped, m)
		} else {
			found, live = m, append(live, m.distinction())
		}
	}
	switch len(live) {
	case 0:
		return found, nil, jobs.WithHint(jobs.Errorf(jobs.NotFound, "no machine has the host name or ID %q", console.Clip(name)), "gridctl nodes --all lists the machines")
	case 1:
		return found, skipped, nil
	}
	return found, nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%q matches %d machines", console.Clip(name), len(live)), "name one by its ID: %s", strings.Join(live, ", "))
}

// distinction returns a machine's short ID, with what is known to distinguish it from its namesakes.
func (m machineView) distinction() string {
	facts := slices.DeleteFunc([]string{m.State, m.Gone, m.Address}, func(fact string) bool { return fact == "" })
	if len(facts) == 0 {
		return m.id.Short()
	}
	return fmt.Sprintf("%s (%s)", m.id.Short(), console.Clean(strings.Join(facts, ", ")))
}
