package watch

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"idlegrid/agent/peer/steward"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// screenUnits is the length of the default table on a terminal, so that its first rows stay visible.
const screenUnits = 20

// unitsView is the output of status --units.
type unitsView struct {
	Job        string           `json:"job"`
	Unfinished uint64           `json:"unfinished"` // including the units that are not listed
	Units      []unfinishedView `json:"units"`
}

type unfinishedView struct {
	job.UnfinishedUnit
	Values map[string]string `json:"values,omitempty"`
}

func statusOfUnits(ctx context.Context, con *console.Console, login *logins.Login, names []string) error {
	if len(names) == 0 {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--units needs a job"), "gridctl status JOB --units")
	}
	most := steward.MaxUnfinishedUnits
	if con.Format == console.FormatTable && console.IsTerminal(con.Stdout) {
		most = screenUnits
	}
	ctx = sleepers.WithoutWaking(ctx)
	return login.WithJobs(ctx, names, func(_ *gridclient.Client, list []*job.Job) error {
		j := list[0]
		unfinished, err := j.Unfinished(ctx, most)
		if err != nil {
			return err
		}
		var parameters results.Parameters = results.NoParameters{}
		if len(unfinished.Units) > 0 {
			if parameters, err = jobview.FetchParameters(ctx, j); err != nil {
				con.Infof("the units' values are not shown: %s", err.Error())
			}
		}
		if unfinished.Total > 0 || con.IsDocument() {
			if err := con.Show(unitsData(j.ID(), unfinished, parameters)); err != nil {
				return err
			}
		}
		noteUnlisted(con, j, unfinished, most)
		return nil
	})
}

func noteUnlisted(con *console.Console, j *job.Job, unfinished job.Unfinished, most int) {
	switch {
	case unfinished.Total == 0:
		con.Infof("job %s has no unfinished units", j.Selected().ID.Short())
		return
	case unfinished.Unlisted() > 0 && most == screenUnits:
		con.Infof("and %d more: add -o wide for a longer list", unfinished.Unlisted())
	case unfinished.Unlisted() > 0:
		con.Infof("and %d more", unfinished.Unlisted())
	}
	if j.Partial() {
		con.Warn(jobview.PartialNumbersText)
	}
}

func unitsData(id jobs.JobID, unfinished job.Unfinished, parameters results.Parameters) console.Data {
	view := unitsView{Job: id.String(), Unfinished: unfinished.Total, Units: []unfinishedView{}}
	d := console.Data{Rows: [][]string{{"UNIT", "STATE", "RUN TIME", "RESTARTS", "VALUES"}}}
	for _, u := range unfinished.Units {
		number, values, byName := strconv.FormatUint(u.Number, 10), parameters.Values(u.Number), map[string]string{}
		for i, name := range parameters.Columns() {
			byName[name] = values[i]
		}
		view.Units, d.Names = append(view.Units, unfinishedView{u, byName}), append(d.Names, number)
		d.Rows = append(d.Rows, []string{number, u.State, u.RunTimeText(), fmt.Sprint(u.Restarts), cmp.Or(results.DescribeParameters(parameters, u.Number), "-")})
	}
	d.Value = view
	return d
}

// lentRows is a table of units that agents have. Where a job keeps no checkpoints it says nothing of them.
func lentRows(list []*gridv1.LentUnit, saves bool) [][]string {
	rows := [][]string{{"UNIT", "AGENT", "CHECKPOINT", "AT CPU", "SIZE"}}
	for _, u := range list {
		agent := "-"
		if id, err := jobs.KeyIDFromBytes(u.GetAgent()); err == nil {
			agent = id.Short()
		}
		row := []string{fmt.Sprint(u.GetUnit()), agent, "-", "-", "-"}
		switch {
		case u.SavedAgeMs != nil:
			const most = uint64(1<<63-1) / uint64(time.Millisecond)
			row[2] = program.For(time.Duration(min(u.GetSavedAgeMs(), most))*time.Millisecond) + " ago"
			row[3] = cpuText(float64(u.GetSavedCpuUs()) / 1e6)
			row[4] = console.Bytes(u.GetSavedBytes())
		case saves:
			row[2] = "none yet"
		}
		rows = append(rows, row)
	}
	return rows
}
