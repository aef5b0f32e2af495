package inventory

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// ReportWrongResults records a submitter's finding that a machine gives wrong results. The coordinator cannot check the finding, so
// it only shows it to operators.
func (s *Service) ReportWrongResults(ctx context.Context, req *gridv1.WrongResultsRequest) (*gridv1.WrongResultsReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Verification_ReportWrongResults_FullMethodName)
	if err != nil {
		return nil, err
	}
	if !s.limits.allow(who.ID) {
		return nil, jobs.Errorf(jobs.Exhausted, "too many reports of wrong results; try again in a few seconds")
	}
	wrong, compared := req.GetWrong(), req.GetCompared()
	if wrong == 0 || wrong > compared {
		return nil, jobs.Errorf(jobs.Invalid, "%d wrong runs of %d: expected at least one, and at most all", wrong, compared)
	}
	job, err := s.verifiedJob(req.GetJob(), who.ID)
	if err != nil {
		return nil, err
	}
	id, err := jobs.KeyIDFromBytes(req.GetAgent())
	if err != nil {
		return nil, err
	}
	if s.Entry(id) == nil {
		return nil, jobs.Errorf(jobs.NotFound, "no enrolled machine has the ID %s", id.Short())
	}
	name, hour := cmp.Or(printable(ownerOf(who)), who.ID.Short()), time.Now().Truncate(time.Hour).Unix()
	finding := &gridv1.MachineFault{
		Job: job.ID[:], JobName: printable(job.Manifest.Name), Since: hour, LastSeen: hour,
		Failures: wrong, Compared: compared, ReportedBy: name,
		Example: printable(fmt.Sprintf("wrong results in %d of %d runs, according to a verification by %s", wrong, compared, name)),
	}
	if _, err := s.update(id, func(e *gridv1.MachineEntry) { e.Faults = addFinding(e.GetFaults(), finding) }); err != nil {
		return nil, err
	}
	return &gridv1.WrongResultsReply{}, nil
}

// verifiedJob returns a job that has not expired, if it is the submitter's own and they have submitted a verification job for it.
func (s *Service) verifiedJob(rawID []byte, submitter jobs.KeyID) (records.Job, error) {
	id, err := jobs.JobIDFromBytes(rawID)
	if err != nil {
		return records.Job{}, err
	}
	job, err := s.store.Job(id)
	if err != nil {
		return records.Job{}, err
	}
	if job.Manifest.Submitter != submitter {
		return records.Job{}, jobs.Errorf(jobs.Denied, "job %s is another submitter's", id.Short())
	}
	family, err := s.store.Query().FamilyOf(id)
	if err != nil {
		return records.Job{}, err
	}
	verifies := func(j records.Job) bool { return j.Manifest.Submitter == submitter && j.Manifest.IsCheckOf(id) }
	if !slices.ContainsFunc(family, verifies) {
		return records.Job{}, jobs.Errorf(jobs.Invalid, "job %s has no verification job", id.Short())
	}
	return job, nil
}

// addFinding replaces the submitter's earlier finding, so that one submitter cannot push out those of others. It modifies faults.
func addFinding(faults []*gridv1.MachineFault, finding *gridv1.MachineFault) []*gridv1.MachineFault {
	faults = slices.DeleteFunc(faults, func(f *gridv1.MachineFault) bool { return f.GetReportedBy() == finding.GetReportedBy() })
	return pruneFaults(slices.Insert(faults, 0, finding))
}
