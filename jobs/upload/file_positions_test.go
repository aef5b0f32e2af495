package upload

import (
	"fmt"
	"testing"

	"idlegrid/jobs"
)

func TestFilePositionsKeepEachDigestOnce(t *testing.T) {
	const distinct = 1000
	digest := func(n int) jobs.Digest { return jobs.DigestOf(fmt.Append(nil, n)) }
	var p filePositions
	var files []File
	for n := range 2 * distinct {
		if position, found := p.find(files, digest(n%distinct)); found != (n >= distinct) || found && position != n-distinct {
			t.Fatalf("file %d: position %d, %t", n, position, found)
		}
		files = p.add(files, File{Blob: jobs.Blob{Digest: digest(n % distinct)}})
	}
	if len(files) != distinct {
		t.Errorf("%d files, want %d", len(files), distinct)
	}
}
