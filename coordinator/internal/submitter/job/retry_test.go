package job

import (
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestManyFailedUnitsAreSplit(t *testing.T) {
	now := time.Now().Truncate(time.Second)
	job := records.Job{ID: jobs.JobID{1}, Manifest: &manifest.Manifest{
		Name: strings.Repeat("n", manifest.MaxName), Submitter: jobs.KeyID{1}, Runtime: manifest.RuntimeWasm, Program: jobs.Blob{Digest: jobs.Digest{1}, Size: 1},
		Units: 100_000, Bundle: 1, Quorum: 1, Memory: 1 << 20, Timeout: time.Minute, SuccessCodes: []uint32{0},
		Created: now, Expires: now.Add(time.Hour), MinVersion: 1,
	}}
	var failed, retried []uint64
	for n := range uint64(30_000) {
		failed = append(failed, 3*n)
	}
	template := rerunTemplate([]records.Job{job}, retrySuffix)
	payloads, err := encodeReruns(failed, func(units []uint64) *manifest.Manifest { return template.RerunOf(job.ID, units) })
	if err != nil {
		t.Fatal(err)
	}
	for _, payload := range payloads {
		m, err := manifest.Decode(payload)
		if err != nil || !IsRetryOf(records.Job{Manifest: m}, job) {
			t.Fatalf("not a retry of the job: %v", err)
		}
		if m.Submitter[0]++; IsRetryOf(records.Job{Manifest: m}, job) {
			t.Error("another submitter's job counts as a retry")
		}
		retried = append(retried, m.Rerun.Units...)
	}
	if !slices.Equal(retried, failed) {
		t.Errorf("%d jobs retry %d of %d units", len(payloads), len(retried), len(failed))
	}
}

func TestRetryFixesOnlyTheStatedLimit(t *testing.T) {
	last := manifest.Manifest{Runtime: manifest.RuntimeNative, Memory: 1 << 30, MemoryCeiling: 8 << 30, Timeout: time.Hour, TimeoutIsDefault: true}
	for _, limits := range []Limits{{}, {Memory: 2 << 30}, {Timeout: time.Minute}} {
		retry := manifest.Manifest{Runtime: manifest.RuntimeNative}
		limits.apply(&retry, &last)
		if retry.MemoryGrows() != (limits.Memory == 0) || retry.TimeoutIsDefault != (limits.Timeout == 0) {
			t.Errorf("%+v: got %+v", limits, retry)
		}
	}
}
