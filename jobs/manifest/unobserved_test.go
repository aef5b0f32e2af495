package manifest_test

import (
	"bytes"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
	"idlegrid/jobs/upload/uploadtest"
)

// Without the bit, agents of earlier releases would make trial runs.
func TestEveryNewNativeJobIsUnobserved(t *testing.T) {
	build := uploadtest.Build(uploadtest.Recipe(t.TempDir(), ""))
	earlier := *build.Manifest
	earlier.Unobserved = false
	for name, payload := range map[string][]byte{
		"a job":                     build.Payload,
		"a retry of an earlier job": testenv.Must(earlier.RerunOf(jobs.JobID{1}, []uint64{0}).Encode()),
		"a check of an earlier job": testenv.Must(earlier.CheckOf(jobs.JobID{1}, []uint64{0}, nil).Encode()),
	} {
		if !testenv.Must(manifest.Decode(payload)).Unobserved {
			t.Errorf("%s asks for trial runs", name)
		}
	}
}

// Seeds and reuse keys come from the identity, and checkpoints are bound to the digest.
func TestStoredManifestKeepsItsBytesAndIdentity(t *testing.T) {
	m := uploadtest.Build(uploadtest.Recipe(t.TempDir(), "")).Manifest
	identity := testenv.Must(m.Identity())
	for _, m.Unobserved = range []bool{false, true} {
		payload := testenv.Must(m.Encode())
		stored := testenv.Must(manifest.Decode(payload))
		if stored.Unobserved != m.Unobserved || !bytes.Equal(testenv.Must(stored.Encode()), payload) || testenv.Must(stored.Identity()) != identity {
			t.Errorf("the manifest has changed with Unobserved = %t", m.Unobserved)
		}
	}
}
