package watch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/draft/parallel"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/warnings"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs/ledger"
)

// NewStatusCommand returns gridctl status.
func NewStatusCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var units bool
	cmd := &cobra.Command{
		Use:   "status [JOB]",
		Short: "Show your jobs, or one of them",
		Long: "status shows the progress of your jobs, and why any of them is waiting. JOB is six or more digits of a job's\n" +
			"ID, or its name, which means the newest of that name. For one job, -o wide also lists the first 64 leased\n" +
			"units and the age of their newest checkpoints.\n\n" +
			"--units lists a job's unfinished units instead, longest first. RUN TIME is that of the unit's longest run.",
		Example: "  gridctl status tour\n  gridctl status tour --units",
		Args:    cmdline.AtMostOneJob,
		RunE: func(cmd *cobra.Command, args []string) error {
			if units {
				return statusOfUnits(cmd.Context(), con, login, args)
			}
			return runStatus(cmd.Context(), con, login, args)
		},
	}
	cmd.Flags().BoolVar(&units, "units", false, "list the job's unfinished units")
	cmdline.OutputFlag(cmd, &con.Format)
	return cmd
}

func runStatus(ctx context.Context, con *console.Console, login *logins.Login, args []string) error {
	ctx = sleepers.WithoutWaking(ctx)
	return withMonitor(ctx, con, login, args, func(g *gridclient.Client, monitor *job.Monitor) error {
		list := monitor.Jobs()
		all := job.Statuses(ctx, list)
		if job.Explain(ctx, all); ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if len(list) == 0 {
			noJobs(con, g.Conn)
		}
		for _, s := range all {
			con.Notify(jobview.WaitReason(s.Status))
		}
		if err := noteInterrupted(con, login, list); err != nil {
			return err
		}
		if len(args) == 1 {
			return showOneStatus(ctx, con, all[0])
		}
		for _, s := range all {
			if !s.Of.IsRetry() && !s.Over() { // An original's notices cover its retries.
				jobview.NoteTiming(con, s, nil)
			}
		}
		return con.Show(statusData(con, statusViews(ctx, all)))
	})
}

func showOneStatus(ctx context.Context, con *console.Console, s job.Status) error {
	noteStatus(con, s)
	jobview.NoteTiming(con, s, jobview.UnitValues(ctx, s.Of))
	if s.Accepted > 0 {
		showSampledWarnings(ctx, con, s.Of)
	}
	views := statusViews(ctx, []job.Status{s})
	d := statusData(con, views)
	d.Value = views[0]
	if err := con.Show(d); err != nil || con.Format != console.FormatWide || s.Lent == 0 {
		return err
	}
	run := s.Active()
	leased := s.Of.Client().Progress.LeasedUnits(ctx, run)
	for _, u := range leased {
		u.Unit = s.Of.NumberOf(run, min(u.GetUnit(), run.Manifest.Units-1))
	}
	if _, err := fmt.Fprintln(con.Stdout); err != nil {
		return err
	}
	return console.ShowTable(con.Stdout, lentRows(leased, run.Manifest.CheckpointEvery() > 0), 0)
}

// noJobs says that a person has no live jobs, as far as anybody knows who is here: a coordinator that lost its disk learns of
// them from the agents.
func noJobs(con *console.Console, conn *connection.Conn) {
	if !connection.HasStewards(conn.Members()) {
		con.Infof("the coordinator knows of no live jobs of yours, and no agent is online to ask")
		return
	}
	con.Infof("you have no live jobs")
	con.Hint("gridctl submit job.yaml")
}

// statusData is a table of jobs. The command comes last in both widths, because it has spaces.
func statusData(con *console.Console, views []statusView) console.Data {
	header := []string{
		"ID", "NAME", "STATE", "DONE", "FAILED", "AGENTS", "CPU", "KEPT UNTIL",
		"OPEN", "RUNNING", "DIFFERS", "STEWARDS", "CREATED", "SUBMITTER",
	}
	columns, width := 8, console.ShortCommandWidth
	if con.Format == console.FormatWide {
		columns, width = len(header), console.LongCommandWidth
	}
	d := console.Data{Value: views, Rows: [][]string{append(header[:columns], "COMMAND")}}
	for _, v := range views {
		d.Rows = append(d.Rows, append(statusRow(v.shown)[:columns], console.ShortCommand(v.summary, width)))
		d.Names = append(d.Names, v.shown.ID)
	}
	return d
}

func statusRow(s progress.Status) []string {
	return []string{
		s.Job.Short(), s.Name, s.State, jobview.DoneText(s), fmt.Sprint(s.Failed), fmt.Sprint(s.Agents),
		cpuText(max(s.CPU, s.Spent)), keptText(s),
		fmt.Sprint(s.Open), fmt.Sprint(s.Lent), fmt.Sprint(s.Differs), fmt.Sprint(s.Keepers), wording.Minute(s.Created), s.Submitter[:8],
	}
}

// cpuText returns CPU time for people.
func cpuText(seconds float64) string {
	return time.Duration(seconds * float64(time.Second)).Round(time.Second).String()
}

// noteStatus prints the facts about a job that its table lacks.
func noteStatus(con *console.Console, s job.Status) {
	switch s.State {
	case progress.StateUnknown:
		con.Infof("no steward of this job answers: its state is unavailable, but not lost")
	case progress.StateSealed:
		con.Infof("its results were fetched and the job sealed: the agents delete its files an hour later")
	case progress.StateCancelled:
		con.Infof("it was cancelled: nothing of it runs any more, and the agents delete its files an hour later")
	case progress.StateExpired:
		con.Infof("it expired: the agents delete its files")
	}
	if total := s.Document().Total; total.Partial {
		con.Infof("the job reuses results that are on the PC that submitted it, so these counts have only the units that changed")
	} else if total.Reused > 0 {
		con.Infof("the accepted units include %s", program.Count(total.Reused, "reused result"))
	}
	if len(s.Runs.Runs) > 1 {
		con.Infof("failed units were retried, and these counts include the retries")
	}
	if s.Keepers == 1 {
		con.Infof("results on one machine only")
	}
	if s.Differs > 0 {
		con.Infof("%s gave different outcomes when run twice: one outcome of each is kept", program.Count(s.Differs, "unit"))
	}
	if s.Failed > 0 {
		con.Infof("%s failed", program.Count(s.Failed, "unit"))
		con.Hint(fmt.Sprintf("gridctl logs %s --failed", s.Job.Short()))
	}
}

// status looks for warnings in one of the first sampledUnits, if that needs at most maxSampleBytes and sampleTimeout.
const (
	sampledUnits   = 3
	maxSampleBytes = 16 << 20
	sampleTimeout  = 2 * time.Second
)

// showSampledWarnings prints the warnings about one accepted unit of a job. It gives up quietly, because the job's status must appear
// even if no holder answers.
func showSampledWarnings(ctx context.Context, con *console.Console, j *job.Job) {
	g, run := j.Client(), j.Selected()
	if !run.Manifest.IsNative() && len(run.Manifest.Outputs) == 0 && !run.Manifest.IsEncrypted() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	for unit := range min(run.Manifest.Units, sampledUnits) {
		tries, err := g.Progress.Tries(ctx, run, unit, false)
		if err != nil || len(tries) == 0 || tries[0].Failure.Failed() || tries[0].From.Pack.Size > maxSampleBytes {
			continue
		}
		if outcome, err := g.Files.Outcome(ctx, run, unit, tries[0]); err == nil {
			jobview.ShowWarnings(con, warnings.Job{Reuses: run.Manifest.Reuses()}.Of(results.NoticesOf(j.NumberOf(run, unit), ledger.Accepted, outcome.Stderr)))
		}
		return
	}
}

// commandsTimeout limits how long status waits for the encrypted commands of all confidential jobs.
const commandsTimeout = 3 * time.Second

// statusView is a job in the output of status.
type statusView struct {
	job.Document
	Command []string `json:"command,omitempty"` // absent if it cannot be read

	shown   progress.Status // with retries and reused results
	summary string          // of the command
}

// statusViews adds each job's command to its status. Only the submitter's login can decrypt that of a confidential job.
func statusViews(ctx context.Context, all []job.Status) []statusView {
	ctx, cancel := context.WithTimeout(ctx, commandsTimeout)
	defer cancel()
	views := make([]statusView, len(all))
	for i, s := range slices.Backward(all) { // If the time runs out, the newest jobs matter most.
		v, run := &views[i], s.Of.Selected()
		*v = statusView{Document: s.Document(), shown: s.Status, summary: "(confidential)"}
		if run.Manifest.IsEncrypted() && s.Ended() { // The agents delete its files, and searching for them would be slow.
			continue
		}
		if m, _, err := s.Of.Client().Files.Contents(ctx, run); err == nil {
			v.Command, v.summary = m.Args, cmp.Or(parallel.Summary(m.Args), "-")
		}
	}
	return views
}

// noteInterrupted points out the jobs whose commands can be resumed.
func noteInterrupted(con *console.Console, login *logins.Login, list []*job.Job) error {
	_, listing, err := login.ListPending()
	for _, r := range listing.Interrupted {
		if !r.Ended && slices.ContainsFunc(list, func(j *job.Job) bool { return j.ID() == r.Job }) {
			con.Infof("the command of job %s has not delivered its results; to finish it: %s", r.Job.Short(), login.ResumeCommand(r.Job))
		}
	}
	return err
}

// keptUntilExpiry reports whether the agents keep the results until the job expires. They delete those of a sealed or cancelled
// job after an hour, whose start is not known here.
func keptUntilExpiry(s progress.Status) bool {
	return s.State != progress.StateSealed && s.State != progress.StateCancelled
}

// keptText returns a job's cell in the column KEPT UNTIL.
func keptText(s progress.Status) string {
	if !keptUntilExpiry(s) {
		return "-"
	}
	return console.Until(s.Expires)
}
