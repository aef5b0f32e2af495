package sandbox_test

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

func TestInputsFromTheBlobStoreHaveOneTime(t *testing.T) {
	store, err := blobs.OpenDir(t.TempDir(), 0)
	must(t, err)
	defer store.Close()
	stored := func(name string) executor.File {
		b := jobs.Blob{Digest: jobs.DigestOf([]byte(name)), Size: int64(len(name))}
		must(t, store.Put(blobs.For(jobs.JobID{1}), b, bytes.NewReader([]byte(name))))
		source, err := store.Path(b.Digest)
		must(t, err)
		return executor.File{Path: name, Source: source, Size: b.Size, Digest: b.Digest}
	}
	linked, executable := stored("ref/linked"), stored("copied")
	executable.Executable = true
	p, prog, u := newPool(t, executor.Options{}), program(linked, executable), shell(`stat -c %y ref/linked copied own /in/own`)
	u.Inputs = []executor.File{stored("own")}
	want := strings.Repeat("2022-01-01 00:00:00.000000000 +0000\n", 4)
	expect(t, p, prog, u, want)
	must(t, store.Scrub(t.Context(), linked.Digest)) // while the sandbox has a link to the file
	expect(t, p, prog, u, want)
}

// gridctl run stages the user's own files.
func TestOtherInputsKeepTheirTimes(t *testing.T) {
	linked, copied := input(t, "linked", "a"), input(t, "copied", "b")
	must(t, os.Chtimes(linked.Source, time.Time{}, time.Unix(2000, 0)))
	must(t, os.Chtimes(copied.Source, time.Time{}, time.Unix(1000, 0)))
	u := shell(`stat -c %Y linked copied`)
	u.Inputs = []executor.File{copied}
	expect(t, newPool(t, executor.Options{}), program(linked), u, "2000\n1000\n")
}
