package gridclient

import (
	"cmp"
	"context"
	"strings"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/terms"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// Limits are a grid's maximums. Those that the coordinator is too old to report are zero.
type Limits struct {
	memory        uint64
	timeout, keep time.Duration
}

// Limits asks the coordinator for the grid's maximums.
func (g *Client) Limits(ctx context.Context) (Limits, error) { return g.checkBytes(ctx, 1) }

// Fit adapts the memory, timeout and lifetime that a new job does not state, and returns warnings for its submitter.
func (l Limits) Fit(spec *manifest.Spec) (warnings []string) {
	if warning := l.fitUnits(&spec.Job); warning != "" {
		warnings = append(warnings, warning)
	}
	if !spec.KeepIsDefault {
		return warnings
	}
	// A coordinator that does not report its maximum may refuse more than the default of its own release. Two weeks or more are
	// not worth a warning on every submission.
	if spec.Keep = min(spec.Keep, cmp.Or(l.keep, manifest.DefaultKeep)); spec.Keep < manifest.DefaultKeep {
		warnings = append(warnings, "this grid keeps a job and its results for only "+terms.Keep(spec.Keep)+" after submission")
	}
	return warnings
}

// FitDefaultLimits sets the unit limits that a job does not state to the grid's maximums. It returns a warning if the coordinator is too
// old to report those.
func (g *Client) FitDefaultLimits(ctx context.Context, m *manifest.Manifest) (warning string, err error) {
	if !hasDefaultLimits(m) {
		return "", nil
	}
	limits, err := g.Limits(ctx)
	if err != nil {
		return "", err
	}
	return limits.fitUnits(m), nil
}

func hasDefaultLimits(m *manifest.Manifest) bool { return m.TimeoutIsDefault || m.MemoryGrows() }

func (l Limits) fitUnits(m *manifest.Manifest) (warning string) {
	if !hasDefaultLimits(m) {
		return ""
	}
	if l.timeout == 0 {
		return useLegacyLimits(m)
	}
	m.FitDefaultLimits(l.memory, l.timeout)
	return ""
}

// useLegacyLimits gives a job the fixed defaults of an older coordinator's release. That coordinator may refuse a longer timeout,
// and cannot apply its operator's maximum to a memory limit that grows.
func useLegacyLimits(m *manifest.Manifest) (warning string) {
	var limits, keys []string
	defaultMemory, defaultTimeout := m.MemoryGrows(), m.TimeoutIsDefault
	m.UseFixedLimits()
	if defaultMemory {
		limits, keys = append(limits, program.Bytes(m.Memory)), append(keys, "memory")
	}
	if defaultTimeout {
		limits, keys = append(limits, m.Timeout.String()), append(keys, "timeout")
	}
	return "the coordinator is too old to report its limits, so each unit gets only " + strings.Join(limits, " and ") +
		"; set " + strings.Join(keys, " and ") + ", or ask the operator to upgrade it"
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
