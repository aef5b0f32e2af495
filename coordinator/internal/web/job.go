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
	completion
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
		Details: d, completion: completionOf(d.Job), For: program.OwnerOr(d.Owner, d.Submitter.String()), Mine: d.Submitter == l.who.ID,
		Rows: terms.Rows(d.Manifest, d.Inputs),
	}, nil
}

// Waiting reports whether the job has open units and makes no progress. Unlike the list, it knows of agents that hold leases
// but cannot run the job yet.
func (v *jobView) Waiting() bool {
	return v.State == Held || v.active() && why.Waiting(v.Reasons, v.Agents)
}

// Unleased explains why agents without an obstacle have not taken the job, if that is so.
func (v *jobView) Unleased() string { return why.Unleased(v.Reasons, v.Agents) }

// Hindered reports whether some agent cannot run the job.
func (v *jobView) Hindered() bool {
	return slices.ContainsFunc(v.Reasons, func(r why.Reason) bool { return r.Code != "none" })
}

// MoreShards is how many shards are not shown.
func (v *jobView) MoreShards() int { return int(v.Manifest.Shards()) - len(v.Shards) }

// Commands are what the reader may type next. Operators may read and control every job, but only its submitter may retry it.
func (v *jobView) Commands() (all [][2]string) {
	id, whole := v.ID.Short(), &v.Whole
	add := func(offered bool, command, effect string) {
		if offered {
			all = append(all, [2]string{command, effect})
		}
	}
	readable, retriable := v.Mine || !v.Manifest.IsEncrypted(), v.Mine && whole.CanBeRetried()
	add(true, "gridctl watch "+id, "follow it in a terminal")
	add(readable && whole.Accepted > 0 && whole.State != Cancelled && (v.Mine || !whole.Subset), "gridctl results "+id, "download the finished results")
	add(readable && whole.Failed > 0, "gridctl logs "+id+" --failed", "show why units failed")
	add(retriable && (whole.State == Held || v.OnHold), "gridctl release "+whole.ID.Short(), "end the hold, before a retry")
	add(retriable && v.Retry != "", v.Retry+" --wait", "run the failed units again. Run it on the PC that submitted the job, "+
		"which remembers the job's --table and --collect for a week")
	add(retriable && v.Retry == "", "gridctl retry "+whole.ID.Short()+" --wait", "run the failed units again; --memory and --unit-timeout raise their limits")
	add(!v.over(), "gridctl cancel "+id, "cancel the job")
	return all
}
