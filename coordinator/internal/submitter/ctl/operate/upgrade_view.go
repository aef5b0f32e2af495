package operate

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/wording"
	gridv1 "idlegrid/proto/grid/v1"
)

// These bound the table of a rollout, whatever the machines report.
const (
	maxHostsListed    = 6
	maxMessagesListed = 5 // for each state
	maxVersionsListed = 6
	maxMessageRunes   = 1000
	maxLabelRunes     = 64
)

// upgradeStates has the states of machines, with those that need attention first.
var upgradeStates = []string{"failed", "refused", "manual", "installing", "downloading", "waiting", "ready", "current"}

// upgradeNextSteps has the operator's next step for the machines in a state.
var upgradeNextSteps = map[string]string{
	"failed":  "read the updater's log on one of them; gridctl upgrade start FOLDER retries them",
	"refused": "correct the release, sign it, and run gridctl upgrade start FOLDER",
	"manual":  "install the deb, rpm or MSI by hand where there is no updater, and pin a key with gridagent join --upgrade-key",
}

// rolloutView is the status of a rollout as -o json has it.
type rolloutView struct {
	State              string               `json:"state"`            // none, running, paused, halted, done, cancelled
	Reason             string               `json:"reason,omitempty"` // of a halt
	Version            string               `json:"version,omitempty"`
	StartedBy          string               `json:"started_by,omitempty"`
	Started            time.Time            `json:"started,omitzero"`
	CoordinatorVersion string               `json:"coordinator_version"`
	Counts             map[string]int       `json:"counts"` // of machines, by state
	Machines           []upgradeMachineView `json:"machines"`
}

type upgradeMachineView struct {
	ID       string   `json:"id"`
	Host     string   `json:"host"`
	On       bool     `json:"on"`
	Version  string   `json:"version"`
	State    string   `json:"state"` // see upgradeStates
	Message  string   `json:"message"`
	Platform string   `json:"platform"`
	Keys     []string `json:"keys"` // the IDs of the pinned keys
}

// newRolloutView sorts the machines by state and host name.
func newRolloutView(status *gridv1.UpgradeStatus) rolloutView {
	v := rolloutView{
		State: status.GetState(), Reason: status.GetReason(), Version: status.GetVersion(), StartedBy: status.GetStartedBy(),
		CoordinatorVersion: status.GetCoordinatorVersion(), Counts: map[string]int{}, Machines: []upgradeMachineView{},
	}
	if status.GetStarted() != 0 {
		v.Started = time.Unix(status.GetStarted(), 0).UTC()
	}
	for _, m := range status.GetMachines() {
		v.Counts[m.GetState()]++
		v.Machines = append(v.Machines, upgradeMachineView{
			ID: hex.EncodeToString(m.GetId()), Host: m.GetHost(), On: m.GetOn(), Version: m.GetVersion(), State: m.GetState(),
			Message: m.GetMessage(), Platform: m.GetPlatform(), Keys: append([]string{}, m.GetKeys()...),
		})
	}
	slices.SortFunc(v.Machines, func(a, b upgradeMachineView) int {
		return cmp.Or(slices.Index(upgradeStates, a.State)-slices.Index(upgradeStates, b.State), strings.Compare(a.Host, b.Host), strings.Compare(a.ID, b.ID))
	})
	return v
}

func showRollout(con *console.Console, status *gridv1.UpgradeStatus) error {
	v := newRolloutView(status)
	if !con.IsDocument() {
		text := v.summary()
		if con.Format == console.FormatTable {
			text += v.groups()
		}
		if _, err := io.WriteString(con.Stdout, text); err != nil || con.Format == console.FormatTable {
			return err
		}
	}
	d := console.Data{Value: v, Rows: [][]string{{"ID", "HOST", "POWER", "VERSION", "PLATFORM", "KEYS", "STATE", "MESSAGE"}}}
	for _, m := range v.Machines {
		power := "off"
		if m.On {
			power = "on"
		}
		row := []string{m.shortID(), m.Host, power, m.Version, m.Platform, strings.Join(m.Keys, ","), m.State, m.Message}
		for i := range row {
			row[i] = cmp.Or(singleLine(row[i], maxMessageRunes), "-")
		}
		d.Rows, d.Names = append(d.Rows, row), append(d.Names, m.ID)
	}
	return con.Show(d)
}

// summary returns the lines about the rollout as a whole.
func (v rolloutView) summary() string {
	headline := "no rollout"
	if v.State != "none" {
		headline = singleLine("rollout of "+v.Version+": "+v.State, maxLabelRunes)
	}
	if v.Reason != "" {
		headline += " (" + singleLine(v.Reason, maxMessageRunes) + ")"
	}
	var counts []string
	for _, group := range v.byState() {
		counts = append(counts, fmt.Sprintf("%d %s", len(group), singleLine(group[0].State, maxLabelRunes)))
	}
	lines := []string{strings.TrimSuffix(fmt.Sprintf("%s; %s: %s", headline, program.Count(len(v.Machines), "machine"), strings.Join(counts, ", ")), ": ")}
	if !v.Started.IsZero() {
		lines = append(lines, "started "+wording.Minute(v.Started)+" by "+cmp.Or(singleLine(v.StartedBy, maxLabelRunes), "an operator"))
	}
	var versions []string
	for _, group := range largestFirst(groupMachines(v.Machines, func(m upgradeMachineView) string { return m.Version })) {
		versions = append(versions, fmt.Sprintf("%s on %d", cmp.Or(singleLine(group[0].Version, maxLabelRunes), "unknown"), len(group)))
	}
	if len(versions) > 0 {
		lines = append(lines, "installed: "+program.ListSome(versions[:min(len(versions), maxVersionsListed)], len(versions)))
	}
	switch v.State {
	case "halted":
		lines = append(lines, "next: find the cause; then gridctl upgrade resume continues with the other machines, or gridctl upgrade cancel ends the rollout")
	case "paused":
		lines = append(lines, "next: gridctl upgrade resume")
	}
	return strings.Join(lines, "\n") + "\n"
}

// groups returns one paragraph for each state, in which the machines are grouped by message.
func (v rolloutView) groups() string {
	var b strings.Builder
	for _, inState := range v.byState() {
		state := singleLine(inState[0].State, maxLabelRunes)
		groups := largestFirst(groupMachines(inState, func(m upgradeMachineView) string { return m.Message }))
		b.WriteString("\n")
		unlisted := len(inState)
		for _, group := range groups[:min(len(groups), maxMessagesListed)] {
			title := fmt.Sprintf("%s (%d): %s", state, len(group), singleLine(group[0].Message, maxMessageRunes))
			fmt.Fprintf(&b, "%s\n  %s\n", strings.TrimSuffix(title, ": "), hostList(group))
			unlisted -= len(group)
		}
		if unlisted > 0 {
			fmt.Fprintf(&b, "%s (%d) with other messages, which -o wide shows\n", state, unlisted)
		}
		if step := upgradeNextSteps[state]; step != "" {
			fmt.Fprintf(&b, "  next: %s\n", step)
		}
	}
	return b.String()
}

func (v rolloutView) byState() [][]upgradeMachineView {
	return groupMachines(v.Machines, func(m upgradeMachineView) string { return m.State })
}

func (m upgradeMachineView) shortID() string { return fmt.Sprintf("%.8s", m.ID) }

// hostList names the first machines of a group, and marks those that are off.
func hostList(machines []upgradeMachineView) string {
	var names []string
	offUnlisted := 0
	for i, m := range machines {
		name := cmp.Or(singleLine(m.Host, maxLabelRunes), m.shortID())
		if !m.On {
			name += " (off)"
		}
		if !m.On && i >= maxHostsListed {
			offUnlisted++
		}
		names = append(names, name)
	}
	if offUnlisted > 0 {
		return fmt.Sprintf("%s (%d of them off)", program.ListSome(names[:min(len(names), maxHostsListed)], len(names)), offUnlisted)
	}
	return program.ListSome(names[:min(len(names), maxHostsListed)], len(names))
}

// groupMachines groups machines by a key, and keeps their order.
func groupMachines(machines []upgradeMachineView, key func(upgradeMachineView) string) (groups [][]upgradeMachineView) {
	index := map[string]int{}
	for _, m := range machines {
		i, found := index[key(m)]
		if !found {
			i, index[key(m)] = len(groups), len(groups)
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], m)
	}
	return groups
}

func largestFirst(groups [][]upgradeMachineView) [][]upgradeMachineView {
	slices.SortStableFunc(groups, func(a, b []upgradeMachineView) int { return len(b) - len(a) })
	return groups
}

// singleLine makes an untrusted text one line of printable characters. Unlike brief, it keeps the later lines, in which a package
// manager gives the cause of a failure.
func singleLine(text string, maxRunes int) string {
	runes := []rune(strings.Join(strings.Fields(text), " "))
	if len(runes) > maxRunes {
		runes = append(runes[:maxRunes], '…')
	}
	for i, r := range runes {
		if !unicode.IsPrint(r) {
			runes[i] = '?'
		}
	}
	return string(runes)
}
