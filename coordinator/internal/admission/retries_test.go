package admission

import (
	"testing"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestRetryOfUnitsThatAnUnknownRetryRuns(t *testing.T) {
	p := newPlace(t)
	p.options.Config.MaxJobsPerSubmitter = 10
	p.restart()
	original := p.job("original")
	p.admit(original)
	retry := func(name string, units ...uint64) *theJob {
		j := p.job(name)
		j.manifest = *j.manifest.RerunOf(original.id(t), units)
		return j
	}
	submit := func(j *theJob, known ...*theJob) error {
		request := &gridv1.SubmitRequest{Manifest: j.envelope(t).ToProto(), Chain: &gridv1.Chain{Certificates: j.submitter.Chain}}
		for _, k := range known {
			id := k.id(t)
			request.KnownRuns = append(request.KnownRuns, id[:])
		}
		for {
			reply, err := p.service.Submit(p.as(j.submitter), request)
			if err != nil || reply.GetAdmitted() != nil {
				return err
			}
			p.upload(j, reply)
		}
	}
	first := retry("first", 1, 2)
	p.admit(first)
	refused(t, submit(retry("simultaneous", 2, 3), original), jobs.Exists, first.id(t).Short())
	if n := len(p.service.pending); n != 0 {
		t.Errorf("%d refused jobs stay pending", n)
	}
	for name, err := range map[string]error{
		"the same again":  submit(first, original),
		"other units":     submit(retry("other", 4), original),
		"a later retry":   submit(retry("later", 1), original, first),
		"an older client": submit(retry("older", 2)),
	} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
