package browse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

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
	// retryTimeout bounds the time for reading all failures, on which the retry command depends.
	retryTimeout = 4 * time.Second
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

// failedByStewards lists the first failed units of a job without retries. It pulls no reports.
func (r *Reader) failedByStewards(ctx context.Context, s *session, run *records.Job) (failed []numberedUnit, err error) {
	shards, err := r.shards(*run)
	if err != nil {
		return nil, err
	}
	for n, shard := range shards {
		room := maxFailures - len(failed)
		if shard.GetFailed() == 0 || room == 0 {
			continue
		}
		more, askErr := s.askStewards(ctx, run, uint32(n), room)
		if askErr != nil && err == nil {
			err = s.unavailable(ctx, fmt.Sprint("the failures of shard ", n), askErr)
		}
		failed = append(failed, more...)
	}
	return failed, err
}

// askStewards returns the first readable answer of a shard's stewards.
func (s *session) askStewards(ctx context.Context, run *records.Job, number uint32, most int) (failed []numberedUnit, err error) {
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

func failedFromProto(run *records.Job, units []*gridv1.FailedUnit) (failed []numberedUnit, err error) {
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
		failed = append(failed, numberedUnit{p.GetUnit(), u})
	}
	return failed, nil
}

// eachFailed visits the failed units of a job and its retries in order, until visit returns false. It pulls the reports, but only
// of the shards in which the original has failures.
func (r *Reader) eachFailed(ctx context.Context, s *session, visit func(numberedUnit) bool) error {
	original := s.job.Selected()
	shards, err := r.shards(original)
	if err != nil {
		return err
	}
	for first, units := uint64(0), s.job.Units(); first < units; first += progress.WindowUnits {
		end := min(first+progress.WindowUnits, units)
		covered := shards[progress.ShardOf(original, first).Shard : progress.ShardOf(original, end-1).Shard+1]
		if !slices.ContainsFunc(covered, func(shard *gridv1.SummaryReply) bool { return shard.GetFailed() > 0 }) {
			continue
		}
		window, err := s.window(ctx, first, end)
		if err != nil {
			return err
		}
		for i, u := range window.Units {
			if u.Status == ledger.Failed && !visit(numberedUnit{first + uint64(i), u}) {
				return nil
			}
		}
	}
	return nil
}

// failedByReports returns the failures from the first to before the end, counted among the failed units.
func (r *Reader) failedByReports(ctx context.Context, s *session, first, end int) (failed []numberedUnit, err error) {
	seen := 0
	err = r.eachFailed(ctx, s, func(u numberedUnit) bool {
		if seen++; seen > first {
			failed = append(failed, u)
		}
		return seen < end
	})
	return failed, err
}

// Failed is Units for a part of the failed units, without previews.
func (r *Reader) Failed(ctx context.Context, id jobs.JobID, first, end uint64) (list List, err error) {
	err = r.withJob(ctx, id, func(s *session) error {
		failed, err := r.failedByReports(ctx, s, int(first), int(end))
		list = s.list(ctx, failed)
		return err
	})
	return list, err
}

// retryCommand returns the command that gridctl prints for a job's failures, or "" if not all of them can be read in time.
func (r *Reader) retryCommand(ctx context.Context, counts Counts) (command string) {
	ctx, cancel := context.WithTimeout(ctx, retryTimeout)
	defer cancel()
	err := r.withSession(ctx, counts.Job.ID, func(s *session) error {
		var failures []jobs.Failure
		err := r.eachFailed(ctx, s, func(u numberedUnit) bool {
			failures = append(failures, u.Failure)
			return true
		})
		if err == nil && uint64(len(failures)) >= counts.Failing {
			command = s.job.RetryCommand(failures)
		}
		return err
	})
	if err != nil {
		r.log.Debug("cannot read all failures for the retry command", "job", counts.Job.ID.Short(), "err", err)
	}
	return command
}

// describeFailures adds the failed units to the findings, with their parameters and standard error.
func (s *session) describeFailures(ctx context.Context, failed []numberedUnit, f, previous *Findings) {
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
