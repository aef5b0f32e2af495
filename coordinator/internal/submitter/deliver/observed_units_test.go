package deliver

import (
	"testing"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/unsent"
	"idlegrid/jobs"
)

func TestObservedUnitsCountsOnlyWholeUnits(t *testing.T) {
	written, id := results.Written{Dir: t.TempDir()}, jobs.DigestOf([]byte("job"))
	if _, isKnown := ObservedUnits(written, id); isKnown {
		t.Error("a job without a review is known")
	}
	review := unsent.Review{Dir: t.TempDir()}
	for subject, o := range map[string]jobs.Observation{"unit 0": {}, "unit 1": {Partial: true}, combineSubject: {}} {
		review.Add(subject, o.Encode(), nil)
	}
	if err := written.SaveReview(id, review); err != nil {
		t.Fatal(err)
	}
	if units, isKnown := ObservedUnits(written, id); units != 1 || !isKnown {
		t.Errorf("got %d, %t", units, isKnown)
	}
}
