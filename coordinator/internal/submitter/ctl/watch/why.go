package watch

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/coordinator/internal/submitter/gridclient/waiting"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

// NewWhyCommand returns gridctl why.
func NewWhyCommand(con *console.Console, login *logins.Login) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "why JOB",
		Short: "Explain why a job is waiting",
		Long: "why counts the agents by what keeps them from running a job: memory, platform, native programs not allowed,\n" +
			"disk space, firewalls, owners at their PCs, another job, packages that are being installed, or units that fail on\n" +
			"some PCs only. It adds the causes that agents report, such as a disk that is mounted noexec. While the job waits, it\n" +
			"also counts the office PCs that are asleep or off. Only an operator sees IDs: those of absent PCs that keep the job's\n" +
			"reports. The coordinator must be running.",
		Example: "  gridctl why delays",
		Args:    cmdline.Exactly("JOB"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := sleepers.WithoutWaking(cmd.Context())
			return login.WithJobs(ctx, args, func(g *gridclient.Client, list []*job.Job) error { return explain(ctx, con, g, list[0].Status(ctx)) })
		},
	}
	cmdline.OutputFlag(cmd, &con.Format)
	return cmd
}

// whyView is the output of why in JSON.
type whyView struct {
	ID      string       `json:"id"`
	State   string       `json:"state"`
	Reasons []why.Reason `json:"reasons"`
	Offline why.Offline  `json:"offline,omitzero"` // only while the job waits

	Undecided progress.Undecided `json:"undecided,omitzero"`
	RunTimes  timing.Report      `json:"run_times,omitzero"`
	// CommandMissing is set if every machine that could run the job lacks its command.
	CommandMissing bool `json:"command_missing,omitempty"`
	// OfflineKeepers are the absent PCs that keep reports of finished units. Only operators see them.
	OfflineKeepers []string `json:"offline_keepers,omitempty"`
}

func explain(ctx context.Context, con *console.Console, g *gridclient.Client, status job.Status) error {
	s := status.Status
	v := &whyView{ID: s.ID, State: s.State, Reasons: []why.Reason{}, RunTimes: status.RunTimes()}
	d := console.Data{Value: v}
	var explanation why.Explanation
	var err error
	running := s.State == progress.StateRunning || s.State == progress.StateUnknown
	if running {
		explanation, err = status.Explanation(ctx)
		status.WithoutKeepAwake = explanation.WithoutKeepAwake
	}
	jobview.NoteTiming(con, status, jobview.UnitValues(ctx, status.Of))
	switch {
	case s.State == progress.StateHeld:
		con.Notify(jobview.WaitReason(s))
	case running:
		v.Undecided = s.Undecided
		noteUndecided(con, s) // It comes from the stewards, so the user sees it even if the coordinator is off.
		if err != nil {
			return err
		}
		if v.Reasons = explanation.Reasons; s.Undecided.Waits || why.Waiting(v.Reasons, s.Agents) {
			v.Offline = explanation.Offline
		}
		if len(v.Reasons) == 0 {
			con.Infof("%s", why.Summary(nil))
			break
		}
		con.Infof("job %s (%s): %s units done, %d leased to %s", s.Job.Short(), s.Name, jobview.DoneText(s), s.Lent, program.Count(s.Agents, "agent"))
		if v.CommandMissing = explanation.CommandMissing(); v.CommandMissing {
			con.Infof("%s", waiting.DescribeMissingCommand(ctx, g.Files, status.Active()))
			con.Hint(draft.FileForm.SupplyCommand)
		} else if s.State == progress.StateUnknown {
			con.Infof("not all of its stewards answer: gridctl describe %s names them", s.Job.Short())
		} else if text := why.Unleased(v.Reasons, s.Agents); text != "" && !s.Undecided.Waits {
			con.Infof("%s", text)
		}
		d.Rows = [][]string{{"AGENTS", "REASON", "REMEDY"}}
	default:
		if s.FinishedOffline() {
			con.Notify(jobview.WaitReason(s))
			break
		}
		con.Infof("nothing is waiting; job %s %s", s.Job.Short(), sentence(s))
	}
	jobview.NoteOffline(con, v.Offline)
	v.OfflineKeepers = noteOfflineKeepers(ctx, con, g.Progress, status)
	for _, r := range v.Reasons {
		d.Rows, d.Names = append(d.Rows, []string{fmt.Sprint(r.Agents), r.Text, r.Remedy}), append(d.Names, r.Code)
		for _, c := range r.Causes {
			d.Rows = append(d.Rows, []string{"", fmt.Sprintf("on %d of them: %s", c.Agents, c.Text), "for the operator: " + c.Remedy})
		}
	}
	return con.Show(d)
}

// noteUndecided explains a job whose failures do not count yet, and prints the latest error. It prints nothing for other jobs.
func noteUndecided(con *console.Console, s progress.Status) {
	if !s.Undecided.Waits {
		return
	}
	con.Infof("%s", s.Undecided.Summary())
	if s.Undecided.Error == "" {
		con.Infof("the steward has no error message yet; gridctl logs %s 0 prints the first unit's output if its failure was reported", s.Job.Short())
	} else {
		con.Infof("the latest failure, with the end of its output:")
		for line := range strings.SplitSeq(console.CleanLines(s.Undecided.Error), "\n") {
			con.Infof("  %s", line)
		}
	}
	if s.Accepted == 0 {
		con.Infof("if the job itself is at fault, end it with gridctl cancel %s", s.Job.Short())
	} else { // A cancelled job would lose its results after an hour.
		con.Infof("to give up unfinished units and keep the results, list them with gridctl status %s --units, "+
			"and end them with gridctl cancel %[1]s --unit UNITS", s.Job.Short())
	}
}

// noteOfflineKeepers prints and returns the IDs of the absent PCs that keep a job's reports, if the coordinator names them.
func noteOfflineKeepers(ctx context.Context, con *console.Console, tracker *progress.Tracker, s job.Status) (ids []string) {
	if s.Offline == 0 {
		return nil
	}
	ids = lists.Map(tracker.OfflineKeepers(ctx, s.Active()), jobs.AgentID.Short)
	if len(ids) > 0 {
		con.Infof("the reports of finished units are on these absent PCs, which gridctl nodes --all names: %s", strings.Join(ids, " "))
	}
	return ids
}
