package download

import (
	"bytes"
	"crypto/rand"
	"io"
	"os"
	"testing"
	"testing/iotest"

	"golang.org/x/sync/semaphore"
)

func TestPackCopiesReturnWhatWasWrittenLast(t *testing.T) {
	for _, size := range []int64{0, 1, pageSize, 2*pageSize + 7, smallPack + 1} {
		c, err := newPackCopy(size, semaphore.NewWeighted(0), t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		want := make([]byte, size)
		for _, length := range []int64{size / 2, size} { // A download restarts.
			rand.Read(want)
			if _, err := io.CopyBuffer(io.NewOffsetWriter(c, 0), io.LimitReader(bytes.NewReader(want), length), make([]byte, 100_003)); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := io.ReadAll(iotest.HalfReader(io.NewSectionReader(c, 0, size+pageSize))); err != nil || !bytes.Equal(got, want) {
			t.Errorf("read %d of %d bytes: %v", len(got), size, err)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		if n, err := c.ReadAt(make([]byte, 1), 0); n != 0 || err == nil {
			t.Errorf("%d bytes are readable after Close", size)
		}
	}
}

func TestPacksBeyondTheMemoryBudgetUseFiles(t *testing.T) {
	budget, dir := semaphore.NewWeighted(PackMemory), t.TempDir()
	for range 2 { // Closing returns the budget and removes the files.
		var copies []packCopy
		for _, step := range []struct {
			size  int64
			files int
		}{{PackMemory + 1, 1}, {PackMemory, 1}, {smallPack, 1}, {smallPack + 1, 2}} {
			c, err := newPackCopy(step.size, budget, dir)
			if files, _ := os.ReadDir(dir); err != nil || len(files) != step.files {
				t.Fatalf("%+v: %d files, %v", step, len(files), err)
			}
			copies = append(copies, c)
		}
		for _, c := range copies {
			if err := c.Close(); err != nil {
				t.Error(err)
			}
		}
	}
}
