package jobfile_test

import (
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestDefaultLimitsFollowTheGrid(t *testing.T) {
	type limits struct {
		memory       uint64
		timeout      time.Duration
		grows, final bool
	}
	identities := map[jobs.Digest]bool{}
	for _, c := range []struct {
		keys      string
		maxMemory uint64
		want      limits
	}{
		{"", 8 << 30, limits{1 << 30, time.Hour, true, true}},
		{"", 1 << 29, limits{1 << 29, time.Hour, false, true}},
		{"memory: 1GiB", 8 << 30, limits{1 << 30, time.Hour, false, true}},
		{"timeout: 24h", 8 << 30, limits{1 << 30, 24 * time.Hour, true, false}},
	} {
		spec, err := jobfiletest.Read("name: job\ncommand: echo\nunits: 1\n"+c.keys, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		spec.Job.FitDefaultLimits(c.maxMemory, time.Hour)
		build, err := spec.Build(jobs.KeyID{1}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		m, err := manifest.Decode(build.Payload)
		if err != nil {
			t.Fatal(err)
		}
		if got := (limits{m.Memory, m.Timeout, m.MemoryGrows(), m.IsFinalFailure(jobs.FailureTimeout)}); got != c.want || len(m.Features) > 0 {
			t.Errorf("%q: got %+v and the features %v, expected %+v and none", c.keys, got, m.Features, c.want)
		}
		identity, err := m.Identity()
		if err != nil {
			t.Fatal(err)
		}
		identities[identity] = true
	}
	if len(identities) != 1 {
		t.Error("the limits change the seeds")
	}
}
