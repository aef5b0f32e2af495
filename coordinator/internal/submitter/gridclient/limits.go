package gridclient

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"idlegrid/coordinator/internal/terms"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/upload"
	gridv1 "idlegrid/proto/grid/v1"
)

// usualKeep is the shortest maximum lifetime that is not worth a warning on every submission.
const usualKeep = 14 * 24 * time.Hour

// Limits are a grid's maximums.
type Limits struct {
	memory        uint64
	timeout, keep time.Duration
}

// Limits asks the coordinator for the grid's maximums.
func (g *Client) Limits(ctx context.Context) (Limits, error) { return g.checkBytes(ctx, 1) }

// Fit adapts the memory, timeout and lifetime that a new job does not state. It returns a warning for its submitter, or "".
func (l Limits) Fit(spec *upload.Recipe) (warning string) {
	spec.Job.FitDefaultLimits(l.memory, l.timeout)
	if !spec.KeepIsDefault {
		return ""
	}
	if spec.Keep = min(spec.Keep, l.keep); spec.Keep >= usualKeep {
		return ""
	}
	return "this grid keeps a job and its results for only " + terms.Keep(spec.Keep) + " after submission"
}

// FitDefaultLimits sets the unit limits that a job does not state to the grid's maximums.
func (g *Client) FitDefaultLimits(ctx context.Context, m *manifest.Manifest) error {
	if !m.TimeoutIsDefault && !m.MemoryGrows() {
		return nil
	}
	limits, err := g.Limits(ctx)
	if err == nil {
		m.FitDefaultLimits(limits.memory, limits.timeout)
	}
	return err
}

// Accounts asks the coordinator for the CPU time of a period, and for its prices.
func (g *Client) Accounts(ctx context.Context, since, until time.Time) (reply *gridv1.AccountsReply, err error) {
	err = g.CallCoordinator(ctx, "the account book", func(ctx context.Context, conn grpc.ClientConnInterface) error {
		req := &gridv1.AccountsRequest{SinceMs: since.UnixMilli(), UntilMs: until.UnixMilli()}
		reply, err = gridv1.NewAccountsClient(conn).List(ctx, req)
		return err
	})
	return reply, err
}
