package web

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/why"
)

const (
	// overviewRows bounds the jobs and the problems that the overview lists.
	overviewRows = 8
	// monthDays is the length of the longest month.
	monthDays = 31
)

// overviewView is the first page. Jobs, CPU time and money are the viewer's own, or everyone's for an operator.
type overviewView struct {
	Harvest                       *harvestView
	Saved, Currency, Against      string // this month; Saved is empty if no price is configured
	Pool                          group
	WorkingMachines, WorkingCores int
	Rows                          []jobRow // unfinished jobs
	Problems                      []problem
	MoreJobs, MoreProblems        int
	Everyone                      bool
	Offline                       why.Offline // zero unless a job waits, or an operator could let the grid wake more PCs
}

// problem is something that needs attention.
type problem struct {
	Job  *Job // nil for a problem of the grid
	Text string
}

func (p *Page) overview(l *login) (*overviewView, error) {
	h, err := p.readHarvest(&p.overviews, l, monthDays)
	if err != nil {
		return nil, err
	}
	grid := p.o.Grid
	v := &overviewView{Harvest: h, Everyone: l.operator()}
	if c := grid.Costs; len(c.Prices) > 0 {
		v.Saved, v.Currency, v.Against = money(c.Bill(h.Month.Spend).Saved(0)), c.Currency, c.Prices[0].Name
	}
	v.Pool, _, _ = groupsOf(grid.Members())
	v.WorkingMachines, v.WorkingCores = grid.Working()
	if l.operator() {
		for _, text := range grid.Problems() {
			v.Problems = append(v.Problems, problem{Text: text})
		}
	}
	all, err := p.snapshot.get(grid.Jobs)
	if err != nil {
		return nil, err
	}
	waiting := false
	for _, j := range all {
		if !l.may(j.Submitter) {
			continue
		}
		if !j.over() {
			v.Rows = append(v.Rows, rowOf(j))
		}
		if text := jobProblem(j); text != "" {
			v.Problems = append(v.Problems, problem{&j, text})
		}
		waiting = waiting || j.stalled()
	}
	if l.operator() || waiting {
		if offline := why.CountOffline(grid.Machines(), nil); offline.WithoutWake > 0 || waiting {
			v.Offline = offline
		}
	}
	v.Rows, v.MoreJobs = firstRows(v.Rows)
	v.Problems, v.MoreProblems = firstRows(v.Problems)
	return v, nil
}

func firstRows[T any](all []T) (first []T, more int) {
	n := min(len(all), overviewRows)
	return all[:n], len(all) - n
}

// jobProblem completes a sentence that starts with the job's name. It is empty for a healthy job.
func jobProblem(j Job) string {
	switch {
	case j.State == Cancelled || j.State == Sealed:
	case j.Original != nil: // The original has its retries' problems.
	case j.State == Held && j.Stranded:
		return "cannot finish: " + why.StrandedReason
	case j.State == Held && j.FailureLimit:
		return "is held because too many units failed"
	case j.Failed > 0:
		return "has " + program.Count(j.Failed, "failed unit")
	case j.stalled():
		return "is waiting: no agent is running it"
	}
	return ""
}

// stalled reports whether no agent runs a job that has had time to start.
func (j *Job) stalled() bool {
	return j.active() && j.Agents == 0 && time.Since(j.Created) > time.Minute
}

// money formats an amount of a currency with at most two decimals.
func money(n float64) string {
	const cent = 0.01
	switch {
	case n == 0 || math.Abs(n) >= 1:
		return amount(n)
	case n <= -cent:
		return "−" + money(-n)
	case n < cent: // A loss of less than a cent is also a saving of less than a cent.
		return "less than 0.01"
	}
	return strconv.FormatFloat(n, 'f', 2, 64)
}

// amount formats a quantity with at least two significant digits, so that a grid's first job does not round to zero.
func amount(n float64) string {
	switch {
	case n < 0:
		return "−" + amount(-n)
	case n == 0:
		return "0"
	case n >= 99.995:
		return number(uint64(math.Round(n)))
	}
	return strconv.FormatFloat(n, 'f', max(2, 1-int(math.Floor(math.Log10(n)))), 64)
}

// Harvested returns the useful CPU-hours.
func (p period) Harvested() string { return amount(costs.Hours(p.Useful())) }

// Caption explains Harvested, in smaller units if it is less than an hour.
func (p period) Caption() string {
	if hours := costs.Hours(p.Useful()); hours > 0 && hours < 1 {
		return fmt.Sprint(cpu(time.Duration(p.Useful())*time.Microsecond), " of accepted results")
	}
	return "of accepted results"
}
