package browse

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestWebUIListsPackedFilesUnlessTheIndexIsLarge(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for files, wantListed := range map[int]bool{100: true, 9000: false} {
		dir := t.TempDir()
		for i := range files {
			check(os.WriteFile(filepath.Join(dir, fmt.Sprintf("%0200d", i)), fmt.Append(nil, i), 0o600))
		}
		spec, err := jobfiletest.Read("{name: j, command: [env], platforms: [linux-64], units: {files: '0*'}}", dir)
		check(err)
		build, err := spec.Build(jobs.KeyID{1}, time.Now())
		check(err)
		build, err = build.Pack()
		check(err)
		contents, err := listInputs(build.Manifest, build.ReadBlob)
		check(err)
		if listed := slices.ContainsFunc(slices.Collect(contents.AllInputs()), manifest.Input.IsUserFile); listed != wantListed || !build.Manifest.IsPacked() {
			t.Errorf("%d files: listed %t, in %d entries", files, listed, len(slices.Collect(contents.AllInputs())))
		}
	}
}
