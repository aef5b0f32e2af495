package environment

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/jobs"
)

func TestCachedPackagesAreHashedOnlyAfterAWrite(t *testing.T) {
	p := Package{Path: filepath.Join(t.TempDir(), "a.conda"), Blob: jobs.Blob{Digest: jobs.DigestOf([]byte("right")), Size: 5}}
	expect := func(when string, err error, want bool) {
		t.Helper()
		if err != nil || isCached(p) != want {
			t.Fatalf("%s: want cached = %v (%v)", when, want, err)
		}
	}
	expect("missing", nil, false)
	expect("downloaded", store(strings.NewReader("right"), p), true)
	expect("overwritten", os.WriteFile(p.Path, []byte("wrong"), 0o600), false)
	expect("restored", os.WriteFile(p.Path, []byte("right"), 0o600), true)
	p.Blob.Digest = jobs.Digest{} // Only hashing would notice.
	expect("unchanged", nil, true)
}
