package browse

import (
	"testing"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestAListedUnitNeedsAFailure(t *testing.T) {
	run := &records.Job{Manifest: &manifest.Manifest{Units: 2}}
	trap := jobs.Failure{Kind: jobs.FailureTrap, Text: "unreachable"}
	failed, err := failedFromProto(run, []*gridv1.FailedUnit{{Unit: 1, Failure: record.FailureToProto(trap)}})
	if err != nil || len(failed) != 1 || failed[0].Status != ledger.Failed || failed[0].Failure != trap {
		t.Errorf("with a failure: got %+v, %v", failed, err)
	}
	if _, err := failedFromProto(run, []*gridv1.FailedUnit{{Unit: 1}}); jobs.KindOf(err) != jobs.Invalid {
		t.Errorf("without a failure: got %v, want an error of kind Invalid", err)
	}
}
