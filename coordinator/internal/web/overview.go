package web

import (
	"fmt"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/why"
)

// overviewRows bounds the jobs and the problems that the overview lists.
const overviewRows = 8

// overviewView is the first page. Jobs, CPU time and money are the viewer's own, or everyone's for an operator.
type overviewView struct {
	Harvest                       *harvestView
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
	h, err := p.readHarvest(l)
	if err != nil {
		return nil, err
	}
	grid := p.o.Grid
	v := &overviewView{Harvest: h, Everyone: l.operator()}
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

// Caption explains the useful CPU-hours, in smaller units if it is less than an hour.
func (p period) Caption() string {
	if hours := costs.Hours(p.Useful()); hours > 0 && hours < 1 {
		return fmt.Sprint(cpu(time.Duration(p.Useful())*time.Microsecond), " of accepted results")
	}
	return "of accepted results"
}
