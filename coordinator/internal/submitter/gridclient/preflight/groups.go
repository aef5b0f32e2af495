package preflight

import (
	"context"
	"fmt"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxGoneListed bounds the machines that the warnings about a group name.
const maxGoneListed = 3

// GroupOf returns the group to which this user may submit a job, or nil for a job without one.
func GroupOf(ctx context.Context, conn *connection.Conn, m *manifest.Manifest) (group *gridv1.GroupState, _ error) {
	if m.Group == nil {
		return group, nil
	}
	groups, err := conn.Groups(ctx, m.Group.Name)
	if err != nil {
		return nil, err
	}
	if len(groups[0].GetMachines()) == 0 {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Denied, "group %s has no machines", m.Group.Name),
			"an operator adds them with: gridctl group add %s MACHINE...", m.Group.Name)
	}
	return groups[0], nil
}

// GroupWarnings returns the reasons for which a group's jobs may not make progress. group may be nil.
func GroupWarnings(group *gridv1.GroupState) (warnings []string) {
	name, machines := group.GetName(), group.GetMachines()
	var gone []string
	var outdated, usable, alwaysOn, off int
	for _, m := range machines {
		switch id := jobs.DigestOf(m.GetPublicKey()); {
		case why.IsGone(m):
			gone = append(gone, "group "+name+": "+why.DescribeGone(id[:], m.GetHost(), m))
		case m.GetOutdated():
			outdated++
		case m.GetOff():
			usable, off = usable+1, off+1
		case m.GetAlwaysOn():
			usable, alwaysOn = usable+1, alwaysOn+1
		default:
			usable++
		}
	}
	warn := func(is bool, format string, args ...any) {
		if is {
			warnings = append(warnings, fmt.Sprintf(format, args...))
		}
	}
	warn(len(gone) > 0 && len(gone) == len(machines), "all machines of group %s are gone: a job that is submitted now runs only if one of them returns", name)
	warnings = append(warnings, gone[:min(len(gone), maxGoneListed)]...)
	warn(len(gone) > maxGoneListed, "%d machines of group %s are gone in all: gridctl group list %[2]s lists them", len(gone), name)
	warn(outdated > 0, "gridagent is too old on %d of the %s of group %s; they run its jobs only after an upgrade", outdated, program.Count(len(machines), "machine"), name)
	warn(off > 0 && off == usable, "all machines that can run jobs of group %s are off: its jobs wait until one returns", name)
	warn(off < usable && alwaysOn == 0 && off > 0, "no always-on machine of group %s is on: its jobs stop while all of its PCs are off or in use", name)
	warn(usable > 0 && alwaysOn+off == 0, "group %s has no always-on machine: its jobs stop while all of its PCs are off or in use", name)
	return warnings
}
