package records

import (
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

// MaxJobIDs bounds the jobs that one request asks about.
const MaxJobIDs = 100

// JobIDsFromProto reads the job IDs of a request.
func JobIDsFromProto(list [][]byte) ([]jobs.JobID, error) {
	if len(list) > MaxJobIDs {
		return nil, jobs.Errorf(jobs.Invalid, "request about %d jobs, at most %d are allowed", len(list), MaxJobIDs)
	}
	ids := make([]jobs.JobID, len(list))
	for i, b := range list {
		digest, err := jobs.DigestFromBytes(b)
		if err != nil {
			return nil, err
		}
		ids[i] = jobs.JobID(digest)
	}
	return ids, nil
}

// JobIDsToProto returns the IDs of jobs for a request.
func JobIDsToProto(list []Job) [][]byte {
	return lists.Map(list, func(job Job) []byte { return job.ID[:] })
}
