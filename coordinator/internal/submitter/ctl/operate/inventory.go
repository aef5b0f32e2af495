package operate

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// machineView is an enrolled machine as -o json has it. Empty strings are unknown.
type machineView struct {
	ID      string      `json:"id"`
	Host    string      `json:"host"`
	Class   string      `json:"class"`
	OS      string      `json:"os"`
	Version string      `json:"software_version"`
	Sandbox string      `json:"sandbox"` // ready, unavailable, off
	State   string      `json:"state"`   // on, off, left
	Drained bool        `json:"drained"`
	Owner   string      `json:"owner"`
	Address string      `json:"address"`
	Clones  []string    `json:"clones,omitempty"`
	Faults  []faultView `json:"faults,omitempty"` // the most recent first

	Wake            bool     `json:"wake"`                       // the policy lets the grid wake it
	UnansweredWakes uint32   `json:"unanswered_wakes,omitempty"` // in a row
	WakeProblem     string   `json:"wake_problem,omitempty"`     // with the remedy
	WakeLimits      []string `json:"wake_limits,omitempty"`      // as in MachineDetails

	StoreOnly bool `json:"store_only,omitempty"` // an always-on agent without cores

	Problems []why.Problem `json:"problems,omitempty"`

	goneView

	id           jobs.AgentID
	byOperator   bool // an operator has drained it
	faulty       bool
	wakeState    string
	sandboxState string
}

func (m machineView) isTooOld() bool { return slices.Contains(m.Problems, why.TooOld) }

// faultView is a job whose units failed on a machine and succeeded elsewhere, or whose verification found wrong results from it.
type faultView struct {
	Job     string    `json:"job"`
	JobName string    `json:"job_name"`
	Since   time.Time `json:"since"` // rounded down to the hour
	Units   uint32    `json:"units"` // at least this many
	Example string    `json:"example"`
	// ReportedBy is the submitter who verified the job. Units then counts the wrong runs among Compared.
	ReportedBy string `json:"reported_by,omitempty"`
	Compared   uint32 `json:"compared,omitempty"`

	description string
}

func errOperatorsOnly(command string) error {
	return jobs.WithHint(jobs.Errorf(jobs.Denied, "%s is for operators", command), "log in with a token from `gridcoordinator token --role operator`")
}

// askAsOperator is connection.Conn.AskCoordinator on behalf of a command that is for operators.
func askAsOperator[S, Q, R any](ctx context.Context, g *connection.Conn, command string, service func(grpc.ClientConnInterface) S, method connection.Method[S, Q, R], req Q) (none R, _ error) {
	if g.Identity().Caller().Role != peer.Operator {
		return none, errOperatorsOnly(command)
	}
	return g.AskCoordinator(ctx, command, service, method, req)
}

// fetchInventory asks the coordinator for all machines, including those that have left, on behalf of a command.
func fetchInventory(ctx context.Context, g *connection.Conn, command string) ([]machineView, error) {
	reply, err := askAsOperator(ctx, g, command, gridv1.NewInventoryClient, gridv1.InventoryClient.List, &gridv1.InventoryRequest{WithLeft: true})
	if err != nil {
		return nil, err
	}
	views := make([]machineView, 0, len(reply.GetMachines()))
	for _, m := range reply.GetMachines() {
		entry, details := m.GetEntry(), m.GetEntry().GetDetails()
		v := machineView{
			ID: hex.EncodeToString(m.GetId()), Host: details.GetHost(), Class: peer.Class(m.GetClass()).String(), OS: details.GetPlatform(),
			Version: details.GetVersion(), Sandbox: details.GetSandbox(), State: "off", Drained: why.IsDrained(m), byOperator: entry.GetDrained(),
			Owner: m.GetOwner(), Address: entry.GetAddress(), Clones: m.GetClones(), faulty: why.IsFaulty(m),
			Wake: details.GetWake(), UnansweredWakes: entry.GetUnansweredWakes(), WakeProblem: why.WakeProblem(m), wakeState: why.WakeState(m),
			WakeLimits: details.GetWakeLimits(), StoreOnly: details.GetStoreOnly(), Problems: why.Problems(m), sandboxState: why.SandboxState(m),
		}
		if v.id, err = jobs.KeyIDFromBytes(m.GetId()); err != nil {
			return nil, err
		}
		v.goneView = newGoneView(v.id, v.Host, m)
		if m.GetOn() {
			v.State = "on"
		}
		if m.GetLeft() {
			v.State = "left"
		}
		for _, f := range entry.GetFaults() {
			v.Faults = append(v.Faults, faultView{
				Job: hex.EncodeToString(f.GetJob()), JobName: f.GetJobName(), Since: time.Unix(f.GetSince(), 0).UTC(),
				Units: f.GetFailures(), Example: f.GetExample(), ReportedBy: f.GetReportedBy(), Compared: f.GetCompared(),
				description: why.DescribeFault(m, f),
			})
		}
		views = append(views, v)
	}
	return views, nil
}

func listEnrolled(ctx context.Context, con *console.Console, g *connection.Conn) error {
	machines, err := fetchInventory(ctx, g, "nodes --all")
	if err != nil {
		return err
	}
	enrolled := slices.DeleteFunc(slices.Clone(machines), func(m machineView) bool { return m.State == "left" })
	con.Infof("%s enrolled", program.Count(len(enrolled), "machine"))
	d := console.Data{Value: machines, Narrow: 8, Rows: [][]string{{"ID", "HOST", "CLASS", "OS", "VERSION", "SANDBOX", "WAKE", "STATE", "OWNER", "ADDRESS", "PROBLEMS"}}}
	for _, m := range machines {
		state := m.State
		if m.Gone != "" {
			state += "," + m.Gone
			con.Infof("%s", m.goneText)
		}
		if m.StoreOnly {
			state += ",store-only"
		}
		if m.Drained {
			state += ",drained"
		}
		if len(m.Clones) > 0 {
			state += ",cloned"
			con.Infof("the state folder of %s is cloned: %s", m.id.Short(), strings.Join(m.Clones, ", "))
		}
		if m.faulty {
			state += ",faulty"
			for _, f := range m.Faults {
				con.Infof("%s", f.description)
			}
		}
		if why.IsImpaired(m.Problems) {
			state += ",impaired"
		}
		if m.WakeProblem != "" {
			con.Infof("%s", m.WakeProblem)
		}
		row := []string{m.id.Short(), m.Host, m.Class, m.OS, m.Version, m.sandboxState, m.wakeState, state, m.Owner, m.Address, problemCodes(m.Problems)}
		for i := range row {
			row[i] = cmp.Or(row[i], "-")
		}
		d.Rows, d.Names = append(d.Rows, row), append(d.Names, m.ID)
	}
	for _, note := range problemNotes(machines) {
		con.Infof("%s", note)
	}
	return con.Show(d)
}

// maxNamedMachines bounds the machines that one note names. A policy that hardens one PC usually hardens hundreds.
const maxNamedMachines = 5

// problemNotes returns two lines for each distinct problem: the machines that have it, and the remedy. Faults come first.
func problemNotes(machines []machineView) []string {
	var problems []why.Problem
	affected := map[why.Problem][]string{}
	for _, m := range machines {
		for _, p := range m.Problems {
			if affected[p] == nil {
				problems = append(problems, p)
			}
			affected[p] = append(affected[p], cmp.Or(m.Host, m.id.Short()))
		}
	}
	var faults, warnings []string
	for _, p := range problems {
		names := affected[p]
		list := strings.Join(names[:min(len(names), maxNamedMachines)], ", ")
		if len(names) > maxNamedMachines {
			list += fmt.Sprintf(" and %d more, which -o wide shows with %s", len(names)-maxNamedMachines, p.Code)
		}
		if note := fmt.Sprintf(" on %s: %s\n  remedy: %s", list, p.Text, p.Remedy); p.Fault {
			faults = append(faults, "fault"+note)
		} else {
			warnings = append(warnings, "warning"+note)
		}
	}
	return append(faults, warnings...)
}

// problemCodes returns a machine's cell in the column PROBLEMS.
func problemCodes(problems []why.Problem) string {
	codes := lists.Map(problems, func(p why.Problem) string { return p.Code })
	return strings.Join(lists.Unique(codes), ",")
}
