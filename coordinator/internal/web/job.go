package web

import (
	"context"
	"slices"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/terms"
	"idlegrid/coordinator/internal/why"
)

// detailTimeout bounds what a page waits for a job's stewards.
const detailTimeout = 10 * time.Second

// jobView is one job.
type jobView struct {
	*Details
	progress
	For  string
	Mine bool       // it is the reader's own
	Rows [][]string // what it runs
}

func (p *Page) job(ctx context.Context, name string, l *login) (*jobView, error) {
	found, err := p.findJob(name, l)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, detailTimeout)
	defer cancel()
	d, err := p.o.Grid.Details(ctx, found.ID)
	if err != nil {
		return nil, err
	}
	return &jobView{
		Details: d, progress: progressOf(d.Job), For: program.OwnerOr(d.Owner, d.Submitter.String()), Mine: d.Submitter == l.who.ID,
		Rows: terms.Rows(d.Manifest, d.Inputs),
	}, nil
}

// Waiting reports whether the job has open units and makes no progress.
func (v *jobView) Waiting() bool {
	return v.State == Held || v.active() && why.Waiting(v.Reasons, v.Agents)
}

// ShownState is the job's state. Unlike the list, it knows of agents that hold leases but cannot run the job yet.
func (v *jobView) ShownState() string {
	if v.State == Running && v.Waiting() {
		return stateWaiting
	}
	return v.State
}

// Unleased explains why agents without an obstacle have not taken the job, if that is so.
func (v *jobView) Unleased() string { return why.Unleased(v.Reasons, v.Agents) }

// Hindered reports whether some agent cannot run the job.
func (v *jobView) Hindered() bool {
	return slices.ContainsFunc(v.Reasons, func(r why.Reason) bool { return r.Code != "none" })
}

// MoreShards is how many shards are not shown.
func (v *jobView) MoreShards() int { return int(v.Manifest.Shards()) - len(v.Shards) }

// Commands are what the submitter may want to type next.
func (v *jobView) Commands() [][2]string {
	id := v.ID.Short()
	all := [][2]string{{"gridctl watch " + id, "follow it in a terminal"}}
	if v.Whole.Accepted > 0 && v.Whole.State != Cancelled {
		all = append(all, [2]string{"gridctl results " + id, "download the finished results"})
	}
	if v.Whole.Failed > 0 {
		all = append(all, [2]string{"gridctl logs " + id + " --failed", "show why units failed"}, [2]string{"gridctl retry " + id, "run the failed units again"})
	}
	if !v.over() {
		all = append(all, [2]string{"gridctl cancel " + id, "cancel the job"})
	}
	return all
}
