package admission

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/jobtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestAReadErrorDoesNotAdmitAJobAgain(t *testing.T) {
	p := newPlace(t)
	j := p.job("archived")
	p.admit(j)
	p.service.o.Store, p.seeded = jobtest.UnreadableStore(t), nil
	if reply, err := p.submit(j); !errors.Is(err, records.ErrRead) || len(p.service.pending)+len(p.seeded) > 0 {
		t.Errorf("%v, %v, with %d jobs pending and %d seeded", reply, err, len(p.service.pending), len(p.seeded))
	}
	if table, err := p.service.JobTable(); !errors.Is(err, records.ErrRead) {
		t.Errorf("job table: %v, %v", table, err)
	}
}

func TestFilesOfAnUnreadableJobAreNotReused(t *testing.T) {
	p := newPlace(t)
	j := p.job("earlier")
	p.admit(j)
	var log strings.Builder
	p.service.log = slog.New(slog.NewTextHandler(&log, nil))
	isReusedFor := func(id jobs.JobID) bool {
		p.service.reuse(t.Context(), id, p.alice.ID(), []jobs.Blob{j.manifest.Program}, reverifyAfter)
		return p.options.Blobs.Holds(id, j.manifest.Program.Digest)
	}
	if !isReusedFor(jobs.JobID{1}) || log.Len() > 0 {
		t.Fatalf("expected reuse without a warning, logged %q", &log)
	}
	p.service.o.Store = jobtest.UnreadableStore(t)
	if isReusedFor(jobs.JobID{2}) || !strings.Contains(log.String(), "cannot read an earlier job") {
		t.Errorf("expected a warning and no reuse, logged %q", &log)
	}
}

func TestAReadErrorIsNotBlamedOnARetrysLifetime(t *testing.T) {
	p := newPlace(t)
	p.service.o.Store = jobtest.UnreadableStore(t)
	retry := p.job("retry", func(m *manifest.Manifest) {
		m.Rerun, m.Expires = &manifest.Rerun{Of: jobs.JobID{1}}, m.Created.Add(2*day)
	})
	if err := p.service.checkLifetime(&retry.manifest); !errors.Is(err, records.ErrRead) {
		t.Errorf("got %v, expected a read error", err)
	}
}
