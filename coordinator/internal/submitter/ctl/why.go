package ctl

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

func newWhyCommand(con *Console, login *Login) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "why JOB",
		Short: "Explain why a job is waiting",
		Long: "why counts the agents by what keeps them from running a job: memory, platform, native programs not allowed,\n" +
			"disk space, firewalls, owners at their PCs, another job, packages that are being installed, or units that fail on\n" +
			"some PCs only. It adds the causes that agents report, such as a disk that is mounted noexec. While the job waits, it\n" +
			"also counts the office PCs that are asleep or off. Only an operator sees IDs: those of absent PCs that keep the job's\n" +
			"reports. The coordinator must be running.",
		Example: "  gridctl why delays",
		Args:    exactly("JOB"),
		RunE:    func(cmd *cobra.Command, args []string) error { return runWhy(cmd.Context(), con, login, args) },
	}
	outputFlag(cmd, &con.format)
	return cmd
}

// whyView is the output of why in JSON.
type whyView struct {
	ID      string       `json:"id"`
	State   string       `json:"state"`
	Reasons []why.Reason `json:"reasons"`
	Offline why.Offline  `json:"offline,omitzero"` // only while the job waits

	Undecided gridclient.Undecided `json:"undecided,omitzero"`
	RunTimes  timing.Report        `json:"run_times,omitzero"`
	// CommandMissing is set if every machine that could run the job lacks its command.
	CommandMissing bool `json:"command_missing,omitempty"`
	// OfflineKeepers are the absent PCs that keep reports of finished units. Only operators see them.
	OfflineKeepers []string `json:"offline_keepers,omitempty"`
}

func runWhy(ctx context.Context, con *Console, login *Login, names []string) error {
	ctx = gridclient.WithoutWaking(ctx)
	return login.withJobs(ctx, names, func(g *gridclient.Client, list []*job.Job) error { return explain(ctx, con, g, list[0].Status(ctx)) })
}

func explain(ctx context.Context, con *Console, g *gridclient.Client, status job.Status) error {
	s := status.Status
	v := &whyView{ID: s.ID, State: s.State, Reasons: []why.Reason{}, RunTimes: status.RunTimes()}
	d := data{value: v}
	var explanation why.Explanation
	var err error
	running := s.State == gridclient.StateRunning || s.State == gridclient.StateUnknown
	if running {
		explanation, err = status.Explanation(ctx)
		status.WithoutKeepAwake = explanation.WithoutKeepAwake
	}
	noteTiming(con, status, unitValues(ctx, status.Of))
	switch {
	case s.State == gridclient.StateHeld:
		con.notify(waitReason(s))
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
			con.say("%s", why.Summary(nil))
			break
		}
		con.say("job %s (%s): %s units done, %d leased to %s", s.Job.Short(), s.Name, doneText(s), s.Lent, program.Count(s.Agents, "agent"))
		if v.CommandMissing = explanation.CommandMissing(); v.CommandMissing {
			con.say("%s", g.DescribeMissingCommand(ctx, status.Active()))
			con.hint(missingCommandHint)
		} else if s.State == gridclient.StateUnknown {
			con.say("not all of its stewards answer: gridctl describe %s names them", s.Job.Short())
		} else if text := why.Unleased(v.Reasons, s.Agents); text != "" && !s.Undecided.Waits {
			con.say("%s", text)
		}
		d.rows = [][]string{{"AGENTS", "REASON", "REMEDY"}}
	default:
		if s.FinishedOffline() {
			con.notify(waitReason(s))
			break
		}
		con.say("nothing is waiting; job %s %s", s.Job.Short(), sentence(s))
	}
	noteOffline(con, v.Offline)
	v.OfflineKeepers = noteOfflineKeepers(ctx, con, g, status)
	for _, r := range v.Reasons {
		d.rows, d.names = append(d.rows, []string{fmt.Sprint(r.Agents), r.Text, r.Remedy}), append(d.names, r.Code)
		for _, c := range r.Causes {
			d.rows = append(d.rows, []string{"", fmt.Sprintf("on %d of them: %s", c.Agents, c.Text), "for the operator: " + c.Remedy})
		}
	}
	return con.show(d)
}

// noteUndecided explains a job whose failures do not count yet, and prints the latest error. It prints nothing for other jobs.
func noteUndecided(con *Console, s gridclient.Status) {
	if !s.Undecided.Waits {
		return
	}
	con.say("%s", s.Undecided.Summary())
	if s.Undecided.Error == "" {
		con.say("the steward has no error message yet; gridctl logs %s 0 prints the first unit's output if its failure was reported", s.Job.Short())
	} else {
		con.say("the latest failure, with the end of its output:")
		for line := range strings.SplitSeq(harmless(s.Undecided.Error), "\n") {
			con.say("  %s", line)
		}
	}
	if s.Accepted == 0 {
		con.say("if the job itself is at fault, end it with gridctl cancel %s", s.Job.Short())
	} else { // A cancelled job would lose its results after an hour.
		con.say("to give up unfinished units and keep the results, list them with gridctl status %s --units, "+
			"and end them with gridctl cancel %[1]s --unit UNITS", s.Job.Short())
	}
}

func noteOffline(con *Console, offline why.Offline) {
	for _, note := range offline.Notes() {
		con.say("%s", note)
	}
}

// noteOfflineKeepers prints and returns the IDs of the absent PCs that keep a job's reports, if the coordinator names them.
func noteOfflineKeepers(ctx context.Context, con *Console, g *gridclient.Client, s job.Status) (ids []string) {
	if s.Offline == 0 {
		return nil
	}
	for _, id := range g.OfflineKeepers(ctx, s.Active()) {
		ids = append(ids, id.Short())
	}
	if len(ids) > 0 {
		con.say("the reports of finished units are on these absent PCs, which gridctl nodes --all names: %s", strings.Join(ids, " "))
	}
	return ids
}

// noteNoAgent reports that a new job waits for an agent, and counts the PCs that are asleep or off.
func noteNoAgent(ctx context.Context, con *Console, j *job.Job) {
	con.say("no agent is online yet: the coordinator delivers the job when one joins, is undrained or leaves a metered network")
	switch all, err := j.Client().Explanations(ctx, j.Runs()); {
	case err == nil:
		noteOffline(con, all[0].Offline)
	case jobs.KindOf(err) != jobs.Unsupported: // The job is submitted, so the command must not fail.
		con.say("cannot ask the coordinator whether PCs are asleep: %s", err.Error())
	}
}

// waitReason explains a job that is held or waiting. It is empty for any other.
func waitReason(s gridclient.Status) notice.Notice {
	id := s.Job.Short()
	subject := fmt.Sprintf("job %s (%s)", id, s.Name)
	waiting := notice.Infof("%s is waiting: %s", subject, s.Waiting)
	switch {
	case s.State == gridclient.StateHeld && s.Stranded:
		return strandedNotice(s.Job, s.Name)
	case s.State == gridclient.StateHeld && s.FailureLimit:
		return notice.Infof("%s is held because too many units failed", subject).
			WithHint(fmt.Sprintf("gridctl logs %s --failed lists them, gridctl release %[1]s runs the rest anyway, gridctl cancel %[1]s ends the job", id))
	case s.State == gridclient.StateHeld:
		return notice.Infof("%s is held", subject).WithHint("gridctl release " + id)
	case s.Waiting == "":
		return notice.Notice{}
	case s.Undecided.Waits:
		return waiting.WithHint("gridctl why " + id + " prints the error and the unit's output")
	case s.CommandMissing:
		return waiting.WithHint(missingCommandHint)
	case s.FinishedOffline():
		return notice.Infof("%s: %s", subject, s.Waiting).WithHint(gridclient.OfflineRemedy)
	case s.Preparing:
		return notice.Progressf("%s", waiting.Text)
	}
	return waiting.WithHint("gridctl why " + id)
}

func strandedNotice(id jobs.JobID, name string) notice.Notice {
	return notice.Infof("job %s (%s) cannot finish: %s", id.Short(), name, why.StrandedReason).WithHint(why.StrandedRemedy)
}
