package job

import (
	"testing"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
)

func TestOnlyEvidenceOverrulesASavedResult(t *testing.T) {
	author, other := []jobs.KeyID{{1}}, []jobs.KeyID{{2}}
	for name, c := range map[string]struct {
		status                      ledger.Status
		voided                      []jobs.KeyID
		ruled, sealed, quorum, want bool
	}{
		"no report":                   {status: ledger.Open},
		"the retry is lost":           {status: ledger.Failed},
		"a vote is lost":              {status: ledger.Open, quorum: true},
		"another agent is revoked":    {status: ledger.Open, voided: other},
		"revoked after the seal":      {status: ledger.Open, voided: author, sealed: true, want: true},
		"revoked":                     {status: ledger.Open, voided: author, want: true},
		"revoked and cancelled":       {status: ledger.Dead, voided: author, want: true},
		"revoked, recomputed, sealed": {status: ledger.Accepted, voided: author, sealed: true, want: true},
		"a voter may be revoked":      {status: ledger.Open, voided: other, quorum: true, want: true},
		"a ruling":                    {status: ledger.Accepted, ruled: true, want: true},
		"a conflict":                  {status: ledger.Conflict, quorum: true, want: true},
	} {
		run := &records.Job{Manifest: &manifest.Manifest{Quorum: 1}}
		if c.quorum {
			run.Manifest.Quorum = 2
		}
		f, u := &fetcher{sealed: c.sealed, voided: c.voided}, &Unit{Unit: ledger.Unit{Status: c.status, Ruled: c.ruled}, Place: Place{Run: run}}
		if got := f.isOverruled(u, author[0]); got != c.want {
			t.Errorf("%s: overruled is %t", name, got)
		}
	}
}
