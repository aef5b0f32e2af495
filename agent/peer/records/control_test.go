package records_test

import (
	"math/rand/v2"
	"testing"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs/record"
)

func (j *theJob) control(by *identity.Identity, sequence uint64, held bool) records.WithChains {
	c := record.Control{Job: j.id, Sequence: sequence, Held: held, Priority: int32(sequence % 100)}
	return j.signed(record.TypeControl, c.Encode(), by)
}

func TestOnlyAnOperatorReleasesAnOperatorsHold(t *testing.T) {
	w := newWorld(t)
	submitter, operator := w.submitter, w.operator
	type step struct {
		by   *identity.Identity
		held bool
	}
	for name, c := range map[string]struct {
		steps            []step
		held, byOperator bool
	}{
		"the submitter releases an operator's hold": {[]step{{operator, true}, {submitter, false}}, true, true},
		"the submitter holds too, then releases":    {[]step{{operator, true}, {submitter, true}, {submitter, false}}, true, true},
		"an operator releases":                      {[]step{{operator, true}, {submitter, false}, {operator, false}}, false, false},
		"the submitter releases their own hold":     {[]step{{submitter, true}, {submitter, false}}, false, false},
		"an operator releases the submitter's hold": {[]step{{submitter, true}, {operator, false}}, false, false},
		"the submitter holds after a release":       {[]step{{operator, true}, {operator, false}, {submitter, true}}, true, false},
	} {
		for seed := range uint64(4) {
			j, options := w.job(), w.options()
			s := w.open(options)
			w.add(s, j.offer)
			for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(c.steps)) {
				w.add(s, j.control(c.steps[i].by, uint64(i+1), c.steps[i].held))
			}
			check := func(s *records.Store) {
				job, err := s.Job(j.id)
				if got := job.Control(); err != nil || got.Held != c.held || job.OperatorControl().Held != c.byOperator || int(got.Priority) != len(c.steps) {
					t.Errorf("%s, seed %d: %+v, of operators %+v, error %v", name, seed, got, job.OperatorControl(), err)
				}
			}
			check(s)
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			check(w.open(options))
		}
	}
}
