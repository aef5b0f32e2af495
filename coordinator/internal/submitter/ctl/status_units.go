package ctl

import (
	"cmp"
	"context"
	"strconv"

	"idlegrid/agent/peer/steward"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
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

func statusOfUnits(ctx context.Context, con *Console, login *Login, names []string) error {
	if len(names) == 0 {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--units needs a job"), "gridctl status JOB --units")
	}
	most := steward.MaxUnfinishedUnits
	if con.format == formatTable && isTerminal(con.stdout) {
		most = screenUnits
	}
	ctx = gridclient.WithoutWaking(ctx)
	return login.withJobs(ctx, names, func(_ *gridclient.Client, list []*job.Job) error {
		j := list[0]
		unfinished, err := j.Unfinished(ctx, most)
		if err != nil {
			return err
		}
		var parameters results.Parameters = results.NoParameters{}
		if len(unfinished.Units) > 0 {
			if parameters, err = fetchParameters(ctx, j); err != nil {
				con.say("the units' values are not shown: %s", err.Error())
			}
		}
		if unfinished.Total > 0 || con.isDocument() {
			if err := con.show(unitsData(j.ID(), unfinished, parameters)); err != nil {
				return err
			}
		}
		noteUnlisted(con, j, unfinished, most)
		return nil
	})
}

func noteUnlisted(con *Console, j *job.Job, unfinished job.Unfinished, most int) {
	switch {
	case unfinished.Total == 0:
		con.say("job %s has no unfinished units", j.Selected().ID.Short())
		return
	case unfinished.Untimed:
		con.say("%s", job.UntimedText)
	case unfinished.Unlisted() > 0 && most == screenUnits:
		con.say("and %d more: add -o wide for a longer list", unfinished.Unlisted())
	case unfinished.Unlisted() > 0:
		con.say("and %d more", unfinished.Unlisted())
	}
	if j.Partial() {
		con.warn(partialNumbersText)
	}
}

// partialNumbersText is the warning for a job.Job that is Partial.
const partialNumbersText = "the job reuses results, so its units have other numbers here than on the PC that submitted it"

func unitsData(id jobs.JobID, unfinished job.Unfinished, parameters results.Parameters) data {
	view := unitsView{Job: id.String(), Unfinished: unfinished.Total, Units: []unfinishedView{}}
	d := data{rows: [][]string{{"UNIT", "STATE", "RUN TIME", "RESTARTS", "VALUES"}}}
	for _, u := range unfinished.Units {
		number, values, byName := strconv.FormatUint(u.Number, 10), parameters.Values(u.Number), map[string]string{}
		for i, name := range parameters.Columns() {
			byName[name] = values[i]
		}
		view.Units, d.names = append(view.Units, unfinishedView{u, byName}), append(d.names, number)
		d.rows = append(d.rows, []string{number, u.State, u.RunTimeText(), u.RestartsText(), cmp.Or(results.DescribeParameters(parameters, u.Number), "-")})
	}
	d.value = view
	return d
}
