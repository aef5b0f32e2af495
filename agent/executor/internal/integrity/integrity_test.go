package integrity

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// randomFile writes a file whose modification time is old, so that any later write changes it.
func randomFile(t *testing.T, size int) (path string, data []byte) {
	path, data = filepath.Join(t.TempDir(), "file"), make([]byte, size)
	_, err := rand.NewChaCha8([32]byte{}).Read(data)
	must(t, errors.Join(err, os.WriteFile(path, data, 0o600), os.Chtimes(path, time.Time{}, time.Unix(1e9, 0))))
	return path, data
}

func zeroSector(t *testing.T, path string, offset int64) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt(make([]byte, 512), offset)
	must(t, errors.Join(err, f.Close()))
}

// decay damages a file without a trace in its metadata, as a bad disk does.
func decay(t *testing.T, m Member) {
	zeroSector(t, m.Path, 0)
	var err error
	m.metadata, err = readMetadata(m.Path)
	must(t, err)
}

// verifiedSet returns a set of one file that has passed a check, and whose next read takes a minute of units to pay for.
func verifiedSet(t *testing.T, size int) (*Set, Member) {
	path, data := randomFile(t, size)
	m := Member{File: new(Verifier).Original(path, jobs.DigestOf(data)), Name: "input", Path: path, Size: int64(size)}
	s := &Set{Members: []Member{m}}
	must(t, s.Check(t.Context(), 0, false))
	m.budget.cost = time.Minute * budgetPercent / 100
	return s, m
}

func TestReaderReturnsTheContent(t *testing.T) {
	random := testenv.Rand(t)
	for _, size := range []int{0, 1, blockSize - 1, blockSize, blockSize + 1, 9*blockSize + 7} {
		path, data := randomFile(t, size)
		checksums, err := new(Verifier).Checksums(t.Context(), path, jobs.DigestOf(data))
		must(t, err)
		must(t, checksums.compare(t.Context(), path))
		r := NewReader(bytes.NewReader(data), checksums)
		must(t, iotest.TestReader(io.NewSectionReader(r, 0, r.Size()), data))
		for range 200 {
			offset, p := random.IntN(size+1), make([]byte, 1+random.IntN(3*blockSize))
			n, err := r.ReadAt(p, int64(offset))
			if want := data[offset:min(size, offset+len(p))]; !bytes.Equal(p[:n], want) || (n < len(p)) != errors.Is(err, io.EOF) {
				t.Fatalf("%d bytes at %d of %d: got %d, error %v", len(p), offset, size, n, err)
			}
		}
	}
}

func TestReaderRefusesDamagedBlocks(t *testing.T) {
	path, data := randomFile(t, 3*blockSize+100)
	checksums, err := new(Verifier).Checksums(t.Context(), path, jobs.DigestOf(data))
	must(t, err)
	data[blockSize+5]++
	r := NewReader(bytes.NewReader(data[:len(data)-1]), checksums)
	for _, read := range []struct {
		offset, size int64
		want         error
	}{
		{0, blockSize, nil},
		{0, 2 * blockSize, ErrDamaged},
		{blockSize + 100, 1, ErrDamaged},
		{blockSize + 101, 1, ErrDamaged},
		{2 * blockSize, 10, nil},
		{3 * blockSize, 1, ErrDamaged},
	} {
		if _, err := r.ReadAt(make([]byte, read.size), read.offset); !errors.Is(err, read.want) {
			t.Errorf("%d bytes at %d: error %v, want %v", read.size, read.offset, err, read.want)
		}
	}
}

func TestChecksumsComeOnlyFromAnIntactFile(t *testing.T) {
	var v Verifier
	path, data := randomFile(t, 1<<20)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := v.Checksums(cancelled, path, jobs.DigestOf(data)); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: error %v", err)
	}
	zeroSector(t, path, 1000)
	if _, err := v.Checksums(t.Context(), path, jobs.DigestOf(data)); !errors.Is(err, ErrDamaged) {
		t.Errorf("damaged: error %v", err)
	}
	must(t, os.WriteFile(path, data, 0o600))
	for range 2 { // the second call must not need the file
		_, err := v.Checksums(t.Context(), path, jobs.DigestOf(data))
		must(t, errors.Join(err, os.RemoveAll(path)))
	}
}

func TestChangedFileIsFoundAfterAnyUnit(t *testing.T) {
	for name, test := range map[string]struct {
		change func(path string)
		want   error
	}{
		"overwritten": {func(path string) { zeroSector(t, path, 1<<19) }, ErrDamaged},
		"truncated":   {func(path string) { must(t, os.Truncate(path, blockSize)) }, ErrDamaged},
		"extended":    {func(path string) { must(t, os.Truncate(path, 2<<20)) }, ErrDamaged},
		"deleted":     {func(path string) { must(t, os.Remove(path)) }, fs.ErrNotExist},
		"touched":     {func(path string) { must(t, os.Chtimes(path, time.Time{}, time.Now())) }, nil},
	} {
		s, m := verifiedSet(t, 1<<20)
		test.change(m.Path)
		for range 2 {
			if err := s.Check(t.Context(), 0, false); !errors.Is(err, test.want) {
				t.Errorf("%s: error %v, want %v", name, err, test.want)
			}
		}
	}
}

func TestSilentDamage(t *testing.T) {
	for name, test := range map[string]struct {
		size      int
		ran       time.Duration
		thorough  bool
		wantUnits int // until it is found
	}{
		"small file":  {alwaysReadBytes, 0, false, 1},
		"failed unit": {1 << 20, 0, true, 1},
		"long unit":   {1 << 20, 2 * time.Minute, false, 1},
		"short units": {1 << 20, 7 * time.Second, false, 9},
	} {
		s, m := verifiedSet(t, test.size)
		decay(t, m)
		units := 1
		for units < 100 && s.Check(t.Context(), test.ran, test.thorough) == nil {
			units++
		}
		if units != test.wantUnits {
			t.Errorf("%s: found after %d units, want %d", name, units, test.wantUnits)
		}
		if other := (Set{Members: []Member{m}}); !errors.Is(other.Check(t.Context(), 0, false), ErrDamaged) {
			t.Errorf("%s: another user of the file does not find the damage", name)
		}
	}
}

func TestLargeSetIsCheckedLessOften(t *testing.T) {
	_, m := verifiedSet(t, 1)
	s := Set{Members: slices.Repeat([]Member{m}, 2*alwaysCheckedFiles)}
	must(t, s.Check(t.Context(), 0, false))
	must(t, os.Remove(m.Path))
	must(t, s.Check(t.Context(), alwaysCheckedFiles*runTimePerFile, false))
	if err := s.Check(t.Context(), alwaysCheckedFiles*runTimePerFile, false); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("error %v", err)
	}
}

func TestLinksDoNotCauseOrHideARead(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has change times")
	}
	const clockTick = 20 * time.Millisecond // of the file system's times
	s, m := verifiedSet(t, 1<<20)
	decay(t, m) // shows whether the file is read
	time.Sleep(clockTick)
	must(t, m.ChangeLinks(func() error { return os.Link(m.Path, m.Path+".link") }))
	must(t, s.Check(t.Context(), 0, false))

	time.Sleep(clockTick)
	modified := time.Unix(0, m.metadata.modified)
	zeroSector(t, m.Path, 512)
	must(t, os.Chtimes(m.Path, time.Time{}, modified))
	must(t, m.ChangeLinks(func() error { return os.Remove(m.Path + ".link") }))
	if err := s.Check(t.Context(), 0, false); !errors.Is(err, ErrDamaged) {
		t.Errorf("a write that kept the modification time: error %v", err)
	}
}

func TestBudgetLimitsTheShareOfChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Budget
		start := time.Now()
		for range 1000 {
			if b.Due(100 * time.Millisecond) {
				must(t, b.Spend(func() error { time.Sleep(30 * time.Millisecond); return nil }))
			}
		}
		if spent := time.Since(start); spent != 3*time.Second {
			t.Errorf("checks took %v for 100 s of units", spent)
		}
	})
}
