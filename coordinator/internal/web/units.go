package web

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/acarl005/stripansi"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/browse"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/lists"
)

const (
	unitsPerPage = 100
	// maxListedColumns and maxListedText bound the parameters and failure messages in the list. A unit's page has them in full.
	maxListedColumns = 8
	maxListedText    = 120
)

// unitsView is one page of a job's units.
type unitsView struct {
	Job
	OnlyFailed  bool
	Columns     []string
	MoreColumns int // parameters that are not listed
	Rows        []unitRow
	Problem     string // why the parameters are missing
	LeftOut     int    // units whose preview is missing or incomplete
	pager
}

// unitRow is a unit's state as shown to the user.
type unitRow struct {
	browse.Summary
	State  string
	Reason string // why it failed
}

func unitRowOf(u browse.Summary, job Job) unitRow {
	row := unitRow{Summary: u, State: u.Status.String()}
	switch {
	case u.Status == ledger.Dead || u.Status == ledger.Open && job.Ended():
		row.State = "no result"
	case u.Status == ledger.Open:
		row.State = "unfinished"
	}
	if u.Failure.Failed() {
		row.Reason = failureText(u.Failure)
	}
	return row
}

// failureText names the kind of a failure, unless its text starts with that, as in "exit code 1".
func failureText(f jobs.Failure) string {
	if f.Text = stripansi.Strip(f.Text); strings.HasPrefix(f.Text, f.Kind.String()) {
		return f.Text
	}
	return f.String()
}

func unitsPath(job Job) string { return "/jobs/" + job.ID.String() + "/units" }

func unitPath(job Job, number uint64) string { return fmt.Sprint(unitsPath(job), "/", number) }

// showUnits lists a page of units, or redirects to the unit whose number was entered in the form.
func (p *Page) showUnits(r *resultsRequest) error {
	query := r.URL.Query()
	if text := strings.TrimSpace(query.Get("unit")); text != "" {
		number, err := unitNumber(text, r.job)
		if err == nil {
			http.Redirect(r.out, r.Request, unitPath(r.job, number), http.StatusSeeOther)
		}
		return err
	}
	v := &unitsView{Job: r.job, OnlyFailed: query.Get("state") == "failed", pager: pager{Noun: "unit"}}
	matches, read := r.job.Units, p.o.Grid.Results.Units
	if v.OnlyFailed {
		matches, read = r.job.Failed, p.o.Grid.Results.Failed
	}
	first, end := v.page(int(matches), unitsPerPage, query, unitsPath(r.job), map[string]string{"state": query.Get("state")})
	list, err := read(r.Context(), r.job.ID, uint64(first), uint64(end))
	if err != nil {
		return err
	}
	v.Columns = list.Columns[:min(len(list.Columns), maxListedColumns)]
	v.MoreColumns, v.Problem = len(list.Columns)-len(v.Columns), explanation(list.NoParameters)
	for _, u := range list.Units {
		row := unitRowOf(u, r.job)
		row.Reason = shorten(row.Reason)
		row.Values = lists.Map(u.Values[:len(v.Columns)], shorten)
		if u.Preview.LeftOut {
			v.LeftOut++
		}
		v.Rows = append(v.Rows, row)
	}
	p.renderResults(r, http.StatusOK, "units", "Units of "+r.job.Name, v)
	return nil
}

func shorten(text string) string { return program.Shorten(text, maxListedText) }

// explanation returns an error and its hint as sentences, or "" for nil.
func explanation(err error) string {
	if err == nil {
		return ""
	}
	return strings.TrimSpace(sentence(err) + " " + jobs.HintOf(err))
}
