package admission

import (
	"errors"
	"testing"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/jobtest"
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
