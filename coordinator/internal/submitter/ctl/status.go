package ctl

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/wording"
)

func newStatusCommand(a *app) *cobra.Command {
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
				return a.statusOfUnits(cmd.Context(), args)
			}
			return a.status(cmd.Context(), args)
		},
	}
	cmd.Flags().BoolVar(&units, "units", false, "list the job's unfinished units")
	a.outputFlag(cmd)
	return cmd
}

func (a *app) status(ctx context.Context, args []string) error {
	ctx = gridclient.WithoutWaking(ctx)
	return a.withMonitor(ctx, args, func(g *gridclient.Client, monitor *job.Monitor) error {
		list := monitor.Jobs()
		all := job.Statuses(ctx, list)
		if job.Explain(ctx, all); ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if len(list) == 0 {
			a.noJobs(g)
		}
		for _, s := range all {
			a.notify(waitReason(s.Status))
		}
		if err := a.noteInterrupted(list); err != nil {
			return err
		}
		if len(args) == 1 {
			return a.showOneStatus(ctx, all[0])
		}
		for _, s := range all {
			if !s.Of.IsRetry() && !s.Over() { // An original's notices cover its retries.
				a.noteTiming(s, nil)
			}
		}
		return a.show(a.statusData(statusViews(ctx, all)))
	})
}

func (a *app) showOneStatus(ctx context.Context, s job.Status) error {
	a.note(s)
	a.noteTiming(s, unitValues(ctx, s.Of))
	if s.Accepted > 0 {
		a.showSampledWarnings(ctx, s.Of)
	}
	views := statusViews(ctx, []job.Status{s})
	d := a.statusData(views)
	d.value = views[0]
	if err := a.show(d); err != nil || a.format != formatWide || s.Lent == 0 {
		return err
	}
	run := s.Active()
	leased := s.Of.Client().LeasedUnits(ctx, run)
	for _, u := range leased {
		u.Unit = s.Of.NumberOf(run, min(u.GetUnit(), run.Manifest.Units-1))
	}
	if _, err := fmt.Fprintln(a.stdout); err != nil {
		return err
	}
	return showTable(a.stdout, lentRows(leased, run.Manifest.CheckpointEvery() > 0), 0)
}

// noJobs says that a person has no live jobs, as far as anybody knows who is here: a coordinator that lost its disk learns of
// them from the agents.
func (a *app) noJobs(g *gridclient.Client) {
	if !gridclient.HasStewards(g.Members()) {
		a.say("the coordinator knows of no live jobs of yours, and no agent is online to ask")
		return
	}
	a.say("you have no live jobs")
	a.hint("gridctl submit job.yaml")
}

// statusData is a table of jobs. The command comes last in both widths, because it has spaces.
func (a *app) statusData(views []statusView) data {
	header := []string{
		"ID", "NAME", "STATE", "DONE", "FAILED", "AGENTS", "CPU", "KEPT UNTIL",
		"OPEN", "RUNNING", "CONFLICT", "DIFFERS", "STEWARDS", "CREATED", "SUBMITTER",
	}
	columns, width := 8, shortCommandWidth
	if a.format == formatWide {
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

// note says what a person should know and a table does not show.
func (a *app) note(s job.Status) {
	switch s.State {
	case gridclient.StateUnknown:
		a.say("no steward of this job answers: its state is unavailable, but not lost")
	case gridclient.StateSealed:
		a.say("its results were fetched and the job sealed: the agents delete its files an hour later")
	case gridclient.StateCancelled:
		a.say("it was cancelled: nothing of it runs any more, and the agents delete its files an hour later")
	case gridclient.StateExpired:
		a.say("it expired: the agents delete its files")
	}
	if total := s.Document().Total; total.Partial {
		a.say("the job reuses results that are on the PC that submitted it, so these counts have only the units that changed")
	} else if total.Reused > 0 {
		a.say("the accepted units include %s", count(total.Reused, "reused result"))
	}
	if len(s.Runs.Runs) > 1 {
		a.say("failed units were retried, and these counts include the retries")
	}
	if s.Keepers == 1 {
		a.say("results on one machine only")
	}
	if s.Differs > 0 {
		a.say("%s gave different outcomes when run twice: one outcome of each is kept", count(s.Differs, "unit"))
	}
	if s.Failed > 0 {
		a.say("%s failed", count(s.Failed, "unit"))
		a.hint(fmt.Sprintf("gridctl logs %s --failed", s.Job.Short()))
	}
}
