package job

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/verify"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// VerifyOptions control Verify.
type VerifyOptions struct {
	// The sample has Percent of the accepted units or Units of them, whichever is more, and a few units of every PC.
	Percent float64
	Units   uint64
	// Tolerance is that of verify.Comparer.
	Tolerance float64
	// Progress, if set, receives the status of the checks that are running.
	Progress func(progress.Poll)
}

// ErrUnfinished means that a job cannot be verified yet.
var ErrUnfinished = errors.New("only a job whose units have all ended can be verified")

// Verification is the result of Verify.
type Verification struct {
	*verify.Report
	// Unreported is why the operator was not told of the faulty PCs. It is nil if there are none, or if the coordinator lists them.
	Unreported error
}

// Verify runs a random sample of the accepted units again on other PCs, and compares the results. It changes none of them. It does
// keep doubtful results from being reused, and reports faulty PCs to the operator.
func (j *Job) Verify(ctx context.Context, o VerifyOptions) (*Verification, error) {
	if err := j.client.Jobs.RefreshJobs(ctx, j.original); err != nil { // A download may just have ruled on which outcomes count.
		return nil, err
	}
	if err := cmp.Or(j.reuseErr, j.checkVerifiable()); err != nil {
		return nil, err
	}
	v := &verifier{
		g: j.client, job: Of(j.client, j.original, Options{Observer: true}), options: o,
		comparer: verify.Comparer{Tolerance: o.Tolerance}, workers: map[jobs.AgentID]bool{},
	}
	report, err := v.run(ctx)
	if err != nil {
		return nil, err
	}
	j.renumber(report)
	result := &Verification{Report: report}
	for _, f := range report.Faults {
		result.Unreported = cmp.Or(result.Unreported, j.client.ReportWrongResults(ctx, j.ID(), f.PC, f.Wrong, f.Compared))
	}
	return result, errors.Join(distrust(report.Faults), j.recordVerdict(ctx, report, o))
}

func (j *Job) checkVerifiable() error {
	id := j.ID().Short()
	switch state := j.Ended(); {
	case !j.IsOwn():
		return jobs.Errorf(jobs.Denied, "only the submitter of job %s can verify it", id)
	case j.original.Manifest.Rerun != nil:
		return jobs.Errorf(jobs.Invalid, "job %s only reruns units of another job: verify that one", id)
	case state != "":
		return jobs.WithHint(jobs.Errorf(jobs.Expired, "job %s is %s and cannot be verified", id, state),
			"submit it again with --seal=false, or with verify: 2%% in its job.yaml")
	}
	return nil
}

// renumber gives the units of a report their user's numbers.
func (j *Job) renumber(r *verify.Report) {
	for _, f := range r.Faults {
		for _, units := range [][]uint64{f.Reported, f.Resumed} {
			for i, unit := range units {
				units[i] = j.numberOfSubmitted(unit)
			}
		}
	}
	for i := range r.Disputes {
		r.Disputes[i].Unit = j.numberOfSubmitted(r.Disputes[i].Unit)
	}
	for i := range r.Unchecked {
		r.Unchecked[i].Unit = j.numberOfSubmitted(r.Unchecked[i].Unit)
	}
}

// distrust keeps the results of faulty PCs from being reused, also those that other jobs have saved.
func distrust(faults []verify.Fault) error {
	if len(faults) == 0 {
		return nil
	}
	cache, err := openCache(nil)
	if err != nil {
		return nil //nolint:nilerr // Without a cache folder, nothing is reused.
	}
	for _, f := range faults {
		err = errors.Join(err, cache.Distrust(f.PC))
	}
	return err
}

// recordVerdict decides which of the job's results later jobs may reuse. A pass counts only if it was as strict as the job.yaml asks,
// and if no unit is left that a retry would add unchecked.
func (j *Job) recordVerdict(ctx context.Context, r *verify.Report, o VerifyOptions) error {
	if j.reuse == nil {
		return nil
	}
	var doubted []uint64
	for _, f := range r.Faults {
		doubted = slices.Concat(doubted, f.Reported, f.Resumed)
	}
	for _, d := range r.Disputes {
		doubted = append(doubted, d.Unit)
	}
	if err := j.reuse.Forget(doubted); err != nil || r.Verdict != verify.Verified {
		return errors.Join(err, j.reuse.SetVerified(false))
	}
	m := j.original.Manifest
	counts := 100*float64(r.Sampled) >= m.VerifyPercent*float64(m.Units) && o.Tolerance <= m.Tolerance
	err := j.EachUnit(ctx, func(_ uint64, u Unit) { counts = counts && u.Status == ledger.Accepted })
	if err != nil || !counts {
		return err
	}
	return j.reuse.SetVerified(true)
}
