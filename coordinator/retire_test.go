package coordinator

import (
	"strings"
	"testing"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestMayRevokeOnLeaving(t *testing.T) {
	live := []records.Job{{Manifest: &manifest.Manifest{Submitter: jobs.KeyID{1}}}}
	for _, test := range []struct {
		key     jobs.KeyID
		revoked int
		refusal string
	}{
		{jobs.KeyID{2}, maxRevokedByLeaving - 1, ""},
		{jobs.KeyID{2}, maxRevokedByLeaving, "too long"},
		{jobs.KeyID{1}, 0, "unsealed jobs"},
	} {
		err := mayRevokeOnLeaving(identity.Caller{ID: test.key}, live, test.revoked)
		if (err == nil) != (test.refusal == "") || err != nil && !strings.Contains(err.Error(), test.refusal) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
