package browse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// maxFailures bounds the failed units in a job's findings.
	maxFailures = 20
	// maxStderr bounds what is kept of each, in bytes.
	maxStderr = 2 << 10
)

// Failure is a unit that has failed, or of which two outcomes have enough reports.
type Failure struct {
	Unit       uint64 // in the original's numbering
	Parameters string // as "name=value, ...", possibly shortened; empty if there are none, or they are not known
	Cause      jobs.Failure
	Attempts   uint32
	Stderr     string // its beginning and end; empty if the unit wrote none, or it is not known
	Missing    string // why it is not known
}

// failedUnit is a unit with its number in the original.
type failedUnit struct {
	number uint64
	job.Unit
}

// failedByStewards lists the first failed units of a job without retries. It pulls no reports.
func (s *session) failedByStewards(ctx context.Context, counts Counts) (failed []failedUnit, err error) {
	for n, count := range counts.ByShard {
		room := maxFailures - len(failed)
		if count == 0 || room == 0 {
			continue
		}
		more, askErr := s.askStewards(ctx, &counts.Job, uint32(n), room)
		if askErr != nil && err == nil {
			err = s.unavailable(ctx, fmt.Sprint("the failures of shard ", n), askErr)
		}
		failed = append(failed, more...)
	}
	return failed, err
}

// askStewards returns the first readable answer of a shard's stewards.
func (s *session) askStewards(ctx context.Context, run *records.Job, number uint32, most int) (failed []failedUnit, err error) {
	shard := jobs.ShardID{Job: run.ID, Shard: number}
	ask := func(ctx context.Context, conn grpc.ClientConnInterface) error {
		reply, err := gridv1.NewStewardClient(conn).Failures(ctx, &gridv1.FailuresRequest{Shard: records.ShardToProto(shard), Most: uint32(most)})
		if err == nil {
			failed, err = failedFromProto(run, reply.GetUnits()[:min(len(reply.GetUnits()), most)])
		}
		return err
	}
	err = errors.New("the shard has no steward")
	for _, m := range peer.Stewards(shard, s.client.Members()) {
		if err = s.client.Call(ctx, m, ask); err == nil {
			return failed, nil
		}
	}
	return nil, err
}

func failedFromProto(run *records.Job, units []*gridv1.FailedUnit) (failed []failedUnit, err error) {
	for _, p := range units {
		if p.GetUnit() >= run.Manifest.Units {
			return nil, jobs.Errorf(jobs.Invalid, "a steward lists unit %d of a job with %d units", p.GetUnit(), run.Manifest.Units)
		}
		if p.GetFailure() == nil {
			return nil, jobs.Errorf(jobs.Invalid, "a steward lists unit %d as failed, but gives no failure", p.GetUnit())
		}
		u := job.Unit{Place: job.Place{Run: run, Index: p.GetUnit()}}
		u.Status, u.Attempts = ledger.Failed, p.GetAttempts()
		var errs [4]error
		u.Failure, errs[0] = record.FailureFromProto(p.GetFailure())
		if len(p.GetOutcome()) > 0 && p.GetPack() != nil {
			u.Outcome, errs[1] = jobs.DigestFromBytes(p.GetOutcome())
			u.From.Pack, errs[2] = record.BlobFromProto(p.GetPack())
			u.From.Author, errs[3] = jobs.KeyIDFromBytes(p.GetAuthor())
		}
		if err := errors.Join(errs[:]...); err != nil {
			return nil, err
		}
		failed = append(failed, failedUnit{p.GetUnit(), u})
	}
	return failed, nil
}

// failedByReports lists the first failed units of a job with retries. Stewards know only one run each, so it pulls the reports,
// but only of the shards in which the original has failures.
func (s *session) failedByReports(ctx context.Context, counts Counts) (failed []failedUnit, _ error) {
	wanted := int(min(counts.Failing, maxFailures))
	for first, units := uint64(0), s.job.Units(); first < units && len(failed) < wanted; first += progress.WindowUnits {
		end := min(first+progress.WindowUnits, units)
		shards := counts.ByShard[progress.ShardOf(counts.Job, first).Shard : progress.ShardOf(counts.Job, end-1).Shard+1]
		if slices.Max(shards) == 0 {
			continue
		}
		window, err := s.window(ctx, first, end)
		if err != nil {
			return failed, err
		}
		for i, u := range window.Units {
			if u.Status == ledger.Failed && len(failed) < wanted {
				failed = append(failed, failedUnit{first + uint64(i), u})
			}
		}
	}
	return failed, nil
}

// describeFailures adds the failed units to the findings, with their parameters and standard error.
func (s *session) describeFailures(ctx context.Context, failed []failedUnit, f, previous *Findings) {
	id, encrypted := s.job.ID().Short(), s.job.Manifest().IsEncrypted()
	var units []job.Unit
	for _, u := range failed {
		one := Failure{Unit: u.number, Cause: u.Failure, Attempts: u.Attempts}
		if encrypted {
			one.Cause.Text = confidential.Hide(one.Cause.Text)
			one.Missing = fmt.Sprintf("Its submitter can read its output with: gridctl logs %s %d", id, one.Unit)
		}
		f.Failures, units = append(f.Failures, one), append(units, u.Unit)
	}
	if encrypted {
		return
	}
	errs := s.eachOutcome(ctx, units, maxFailures*maxPack, func(i int, o *record.OutcomeStream) (err error) {
		f.Failures[i].Stderr, err = stderrExcerpt(o.Stderr)
		return err
	})
	for i, err := range errs {
		if err == nil {
			continue
		}
		if !errors.Is(err, errTooLarge) {
			f.partial, err = true, s.unavailable(ctx, "it", err)
		}
		f.Failures[i].Missing = fmt.Sprintf("Its output is not shown: %v. gridctl logs %s %d", err, id, f.Failures[i].Unit)
	}
	if err := s.addParameters(ctx, f.Failures, previous.Failures); err != nil {
		f.addProblem(err)
	}
}

// addParameters fetches the job's parameters, which can be large, only for a unit that is not among the earlier failures.
func (s *session) addParameters(ctx context.Context, failures, earlier []Failure) error {
	for i := range failures {
		f := &failures[i]
		if k := slices.IndexFunc(earlier, func(e Failure) bool { return e.Unit == f.Unit && e.Parameters != "" }); k >= 0 {
			f.Parameters = earlier[k].Parameters
			continue
		}
		parameters, err := s.loadParameters(ctx)
		if err != nil {
			return err
		}
		f.Parameters = results.DescribeParameters(parameters, f.Unit)
	}
	return nil
}

// stderrExcerpt keeps both ends of a long text, because Go names the cause of a failure first, and Python and R last.
func stderrExcerpt(c record.Content) (string, error) {
	if c.Size <= maxStderr {
		text, err := c.Bytes()
		return strings.ToValidUTF8(string(text), "?"), err
	}
	const half = maxStderr / 2
	head, headErr := ReadRange(c, 0, half)
	tail, tailErr := ReadRange(c, c.Size-half, half)
	return strings.ToValidUTF8(string(head)+"\n…\n"+string(tail), ""), errors.Join(headErr, tailErr)
}
