package records

import (
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// newTestSet returns a set without a file, which is enough while no ledger is unloaded and no record displaced.
func newTestSet() *unarchivedJobs {
	return newUnarchivedJobs(newJobSet(nil, &authors{}, jobs.AgentID{}, identity.Revocations{}, slog.Default()))
}

// testRecords returns the manifest, a report and the seal of a job that was created in the n-th second.
func testRecords(n byte) []accepted {
	job := jobs.JobID{n}
	m := &manifest.Manifest{Submitter: jobs.KeyID{1}, Units: 1, Bundle: 1, Quorum: 1, Created: time.Unix(int64(n), 0)}
	list := []accepted{
		{key: stored.ManifestKey(job), payload: m},
		{key: stored.ReportKey(jobs.ShardID{Job: job}, jobs.Digest{n, 1}), payload: &record.Report{Job: job, Author: jobs.KeyID{2}}},
		{key: stored.KeyOf(job, stored.KindSeal, 0, jobs.Digest{n, 2}), payload: &record.Seal{Job: job}},
	}
	for i := range list {
		list[i].job, list[i].id = job, list[i].key.ID()
		list[i].chargeTo(m)
	}
	return list
}

func (u *unarchivedJobs) commit(t *testing.T, written ...accepted) {
	t.Helper()
	current, _ := u.route(written, nil)
	if displaced, err := u.apply(current); len(displaced) > 0 || err != nil {
		t.Fatal(displaced, err)
	}
}

func TestASummaryNeverChanges(t *testing.T) {
	u, list := newTestSet(), testRecords(1)
	u.commit(t, list[0])
	before := u.summary(list[0].job)
	u.commit(t, slices.Concat(list, list)...)
	if after := u.summary(list[0].job); before.over() || len(before.records) != 1 || !after.sealed || len(after.records) != 2 {
		t.Errorf("before %+v, after %+v", before, after)
	}
	if used := u.jobs[list[0].job].quotas[list[1].account].used; used != 1 {
		t.Errorf("a repeated report counts %d times", used)
	}
}

func TestARemovedJobLeavesNoTrace(t *testing.T) {
	u, want := newTestSet(), newTestSet()
	u.commit(t, slices.Concat(testRecords(3), testRecords(1), testRecords(2))...)
	want.commit(t, slices.Concat(testRecords(1), testRecords(3))...)
	if u.common.currentDigest() == want.common.currentDigest() || !u.removeArchived(archival{accepted: testRecords(2)[0]}) {
		t.Fatal("the job was not in the set")
	}
	list, sequences := u.snapshot(archive.Submitters{})
	if len(list) != 2 || !slices.IsSortedFunc(list, compareAge) || !maps.Equal(u.index, want.index) || u.common.currentDigest() != want.common.currentDigest() {
		t.Errorf("%d jobs and %d records are left", len(list), len(u.index))
	}
	if got := sequences.of(jobs.KeyID{1}); got != u.sequence {
		t.Errorf("the archive is listed at %d, and the seal was at %d", got, u.sequence)
	}
}
