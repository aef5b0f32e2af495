// Package preflight asks the coordinator what the grid accepts and can run, before a job is submitted: its limits, its platforms and
// programs, and the job's group.
package preflight

import (
	"context"
	"time"

	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/terms"
	"idlegrid/jobs"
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

// AskLimits asks the coordinator for the grid's maximums.
func AskLimits(ctx context.Context, conn *connection.Conn) (Limits, error) {
	return checkBytes(ctx, conn, 1)
}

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
func FitDefaultLimits(ctx context.Context, conn *connection.Conn, m *manifest.Manifest) error {
	if !m.TimeoutIsDefault && !m.MemoryGrows() {
		return nil
	}
	limits, err := AskLimits(ctx, conn)
	if err == nil {
		m.FitDefaultLimits(limits.memory, limits.timeout)
	}
	return err
}

// CheckSize returns an error if the coordinator is certain to refuse a job for the size of its files. It saves hashing them.
// The same request returns the grid's limits.
func CheckSize(ctx context.Context, conn *connection.Conn, spec *upload.Recipe) (Limits, error) {
	if limits, err := checkBytes(ctx, conn, spec.Size()); jobs.KindOf(err) != jobs.Denied {
		return limits, err
	}
	size, err := spec.MinSize() // The limit counts equal files once.
	if err != nil {
		return Limits{}, err
	}
	return checkBytes(ctx, conn, size)
}

// checkBytes asks the coordinator whether it admits so many bytes.
func checkBytes(ctx context.Context, conn *connection.Conn, size int64) (Limits, error) {
	req := &gridv1.SubmitRequest{CheckBytes: max(size, 1)} // Zero means no check.
	reply, err := conn.AskCoordinator(ctx, "submit", gridv1.NewCoordinatorClient, gridv1.CoordinatorClient.Submit, req)
	return Limits{
		memory:  reply.GetMaxMemoryBytes(),
		timeout: time.Duration(reply.GetMaxTimeoutMs()) * time.Millisecond,
		keep:    time.Duration(reply.GetMaxKeepSeconds()) * time.Second,
	}, err
}
