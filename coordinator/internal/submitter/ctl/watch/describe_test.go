package watch

import (
	"reflect"
	"testing"

	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
)

// TestDescribeWithoutAnswers shows a job of which nobody answers, or nobody is left, as far as it is known.
func TestDescribeWithoutAnswers(t *testing.T) {
	silent := stewardView{short: "aabbccdd", Class: "laptop"}
	v := &describeView{
		Document: job.Document{Status: progress.Status{Submitter: jobs.KeyID{1}.String()}},
		shown:    progress.Status{Units: 5, State: progress.StateUnknown},
		Manifest: manifestView{Shards: maxShards + 2, Bundle: 1},
		Shards:   []shardView{{Shard: 0, Stewards: []stewardView{silent}}, {Shard: 1}},
		Workers:  []workerView{{ID: jobs.KeyID{2}.String()}},
		Failures: []failureView{{Unit: 3, Status: "failed", Kind: "trap", Agent: jobs.KeyID{3}.String(), Attempts: 2}},
	}
	for name, test := range map[string]struct {
		got, want [][]string
	}{
		"shards": {v.shardRows()[1:], [][]string{
			{"0", "aabbccdd", "laptop", "no", "-", "-", "-"}, {"1", "none", "-", "-", "-", "-", "-"}, {"…", "64 shards more"},
		}},
		"workers":  {v.workerRows()[1:], [][]string{{"02000000", "-"}}},
		"failures": {v.failureRows()[1:], [][]string{{"3", "failed", "trap", "2", "03000000", ""}}},
		"units":    {v.jobRows()[6:], [][]string{{"units", "5"}}},
	} {
		if !reflect.DeepEqual(test.got, test.want) {
			t.Errorf("%s: %q, expected %q", name, test.got, test.want)
		}
	}
	if got := v.jobRows()[2][1]; got != "01000000" {
		t.Errorf("submitter %q", got)
	}
}
