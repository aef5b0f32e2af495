package upload_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/jobs/upload"
	"idlegrid/jobs/upload/uploadtest"
)

// distinctProject has several packs in several folders, with a large file and some empty ones among the small.
func distinctProject(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for i := range 200 {
		name := fmt.Sprintf("%d/%03d.csv", i/30, i)
		require(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o700))
		writeRandom(t, dir, name, i, []int{70_000, 5, 140_000, 0}[i%4])
	}
	writeRandom(t, dir, "3/large.csv", 1000, upload.MinPackSize)
	writeRandom(t, dir, "a.txt", 1001, 10)
	writeRandom(t, dir, "b.txt", 1002, 10)
	return dir
}

func buildDistinct(dir string) *upload.Build {
	return uploadtest.Build(uploadtest.AddUnitFiles(uploadtest.Recipe(dir, "*.txt"), "*/*.csv"))
}

// packCounting packs a build, and returns the bytes that it has read for that.
func packCounting(build *upload.Build) (*upload.Build, int64, error) {
	var read atomic.Int64
	build.SetProgress(upload.Progress{OnRead: func(n int64) { read.Add(n) }})
	packed, err := build.Pack()
	return packed, read.Load(), err
}

func TestPredictedPacksAreNotReadAgainAndKeepTheJobID(t *testing.T) {
	for hasEqualFiles, build := range map[bool]*upload.Build{false: buildDistinct(distinctProject(t)), true: buildSmall(smallProject(t))} {
		predicted, little, err := packCounting(build)
		require(t, err)
		build.ForgetPacks()
		reread, all, err := packCounting(build)
		require(t, err)
		if predicted.ID() != reread.ID() || (little > 0) != hasEqualFiles || little >= all {
			t.Errorf("equal files %t: job %s after reading %d bytes, and %s after %d", hasEqualFiles, predicted.ID(), little, reread.ID(), all)
		}
	}
}

func TestAPredictedPackIsVerifiedAfterAWrite(t *testing.T) {
	dir := distinctProject(t)
	build, file := buildDistinct(dir), filepath.Join(dir, "0", "000.csv")
	info, err := os.Stat(file)
	require(t, err)
	require(t, os.Chtimes(file, time.Time{}, time.Now().Add(time.Hour)))
	if _, read, err := packCounting(build); err != nil || read == 0 {
		t.Errorf("a file with a new time: read %d bytes, %v", read, err)
	}

	writeRandom(t, dir, "0/000.csv", 3000, int(info.Size()))
	require(t, os.Chtimes(file, time.Time{}, info.ModTime()))
	packed, err := build.Pack()
	require(t, err)
	for _, f := range packed.Files {
		if _, err = packed.ReadBlob(f.Blob); err != nil {
			break
		}
	}
	if err == nil || !strings.Contains(err.Error(), "000.csv changed") {
		t.Errorf("uploading other bytes with the old time: %v", err)
	}
}
