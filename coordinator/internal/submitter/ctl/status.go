package ctl

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/wording"
)

func newStatusCommand(con *Console, login *Login) *cobra.Command {
	var units bool
	cmd := &cobra.Command{
		Use:   "status [JOB]",
		Short: "Show your jobs, or one of them",
		Long: "status shows the progress of your jobs, and why any of them is waiting. JOB is six or more digits of a job's\n" +
			"ID, or its name, which means the newest of that name. For one job, -o wide also lists the first 64 leased\n" +
			"units and the age of their newest checkpoints.\n\n" +
			"--units lists a job's unfinished units instead, longest first. RUN TIME is that of the unit's longest run.",
		Example: "  gridctl status tour\n  gridctl status tour --units",
		Args:    atMostOneJob,
		RunE: func(cmd *cobra.Command, args []string) error {
			if units {
				return statusOfUnits(cmd.Context(), con, login, args)
			}
			return runStatus(cmd.Context(), con, login, args)
		},
	}
	cmd.Flags().BoolVar(&units, "units", false, "list the job's unfinished units")
	outputFlag(cmd, &con.format)
	return cmd
}

func runStatus(ctx context.Context, con *Console, login *Login, args []string) error {
	ctx = gridclient.WithoutWaking(ctx)
	return withMonitor(ctx, con, login, args, func(g *gridclient.Client, monitor *job.Monitor) error {
		list := monitor.Jobs()
		all := job.Statuses(ctx, list)
		if job.Explain(ctx, all); ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if len(list) == 0 {
			noJobs(con, g)
		}
		for _, s := range all {
			con.notify(waitReason(s.Status))
		}
		if err := noteInterrupted(con, login, list); err != nil {
			return err
		}
		if len(args) == 1 {
			return showOneStatus(ctx, con, all[0])
		}
		for _, s := range all {
			if !s.Of.IsRetry() && !s.Over() { // An original's notices cover its retries.
				noteTiming(con, s, nil)
			}
		}
		return con.show(statusData(con, statusViews(ctx, all)))
	})
}

func showOneStatus(ctx context.Context, con *Console, s job.Status) error {
	noteStatus(con, s)
	noteTiming(con, s, unitValues(ctx, s.Of))
	if s.Accepted > 0 {
		showSampledWarnings(ctx, con, s.Of)
	}
	views := statusViews(ctx, []job.Status{s})
	d := statusData(con, views)
	d.value = views[0]
	if err := con.show(d); err != nil || con.format != formatWide || s.Lent == 0 {
		return err
	}
	run := s.Active()
	leased := s.Of.Client().LeasedUnits(ctx, run)
	for _, u := range leased {
		u.Unit = s.Of.NumberOf(run, min(u.GetUnit(), run.Manifest.Units-1))
	}
	if _, err := fmt.Fprintln(con.stdout); err != nil {
		return err
	}
	return showTable(con.stdout, lentRows(leased, run.Manifest.CheckpointEvery() > 0), 0)
}

// noJobs says that a person has no live jobs, as far as anybody knows who is here: a coordinator that lost its disk learns of
// them from the agents.
func noJobs(con *Console, g *gridclient.Client) {
	if !gridclient.HasStewards(g.Members()) {
		con.say("the coordinator knows of no live jobs of yours, and no agent is online to ask")
		return
	}
	con.say("you have no live jobs")
	con.hint("gridctl submit job.yaml")
}

// statusData is a table of jobs. The command comes last in both widths, because it has spaces.
func statusData(con *Console, views []statusView) data {
	header := []string{
		"ID", "NAME", "STATE", "DONE", "FAILED", "AGENTS", "CPU", "KEPT UNTIL",
		"OPEN", "RUNNING", "CONFLICT", "DIFFERS", "STEWARDS", "CREATED", "SUBMITTER",
	}
	columns, width := 8, shortCommandWidth
	if con.format == formatWide {
		columns, width = len(header), longCommandWidth
	}
	d := data{value: views, rows: [][]string{append(header[:columns], "COMMAND")}}
	for _, v := range views {
		d.rows = append(d.rows, append(statusRow(v.shown)[:columns], shortCommand(v.summary, width)))
		d.names = append(d.names, v.shown.ID)
	}
	return d
}

func statusRow(s gridclient.Status) []string {
	return []string{
		s.Job.Short(), s.Name, s.State, doneText(s), fmt.Sprint(s.Failed), fmt.Sprint(s.Agents),
		cpuText(max(s.CPU, s.Spent)), keptText(s),
		fmt.Sprint(s.Open), fmt.Sprint(s.Lent), fmt.Sprint(s.Conflict), fmt.Sprint(s.Differs), fmt.Sprint(s.Keepers), wording.Minute(s.Created), s.Submitter[:8],
	}
}

// cpuText returns CPU time for people.
func cpuText(seconds float64) string {
	return time.Duration(seconds * float64(time.Second)).Round(time.Second).String()
}

// keptUntilExpiry reports whether the agents keep the results until the job expires. Those of a job that was sealed or
// cancelled they forget an hour later, and nobody knows when that was.
func keptUntilExpiry(s gridclient.Status) bool {
	return s.State != gridclient.StateSealed && s.State != gridclient.StateCancelled
}

func keptText(s gridclient.Status) string {
	if !keptUntilExpiry(s) {
		return "-"
	}
	return untilText(s.Expires)
}

// doneText returns such as "37/200". How far a job was that ended before its time, its stewards no longer say.
func doneText(s gridclient.Status) string {
	done := fmt.Sprint(s.Accepted)
	switch {
	case s.State == gridclient.StateUnknown, s.State == gridclient.StateCancelled, s.State == gridclient.StateExpired,
		s.State == gridclient.StateSealed && s.Accepted < s.Units: // no steward answers
		done = "-"
	}
	return fmt.Sprintf("%s/%d", done, s.Units)
}

// noteStatus says what a person should know and a table does not show.
func noteStatus(con *Console, s job.Status) {
	switch s.State {
	case gridclient.StateUnknown:
		con.say("no steward of this job answers: its state is unavailable, but not lost")
	case gridclient.StateSealed:
		con.say("its results were fetched and the job sealed: the agents delete its files an hour later")
	case gridclient.StateCancelled:
		con.say("it was cancelled: nothing of it runs any more, and the agents delete its files an hour later")
	case gridclient.StateExpired:
		con.say("it expired: the agents delete its files")
	}
	if total := s.Document().Total; total.Partial {
		con.say("the job reuses results that are on the PC that submitted it, so these counts have only the units that changed")
	} else if total.Reused > 0 {
		con.say("the accepted units include %s", program.Count(total.Reused, "reused result"))
	}
	if len(s.Runs.Runs) > 1 {
		con.say("failed units were retried, and these counts include the retries")
	}
	if s.Keepers == 1 {
		con.say("results on one machine only")
	}
	if s.Differs > 0 {
		con.say("%s gave different outcomes when run twice: one outcome of each is kept", program.Count(s.Differs, "unit"))
	}
	if s.Failed > 0 {
		con.say("%s failed", program.Count(s.Failed, "unit"))
		con.hint(fmt.Sprintf("gridctl logs %s --failed", s.Job.Short()))
	}
}
