package environment

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func setUsed(t *testing.T, path string, used time.Time) {
	t.Helper()
	if err := os.Chtimes(path, time.Time{}, used); err != nil {
		t.Fatal(err)
	}
}

func TestTrimDeletesIdleAndLeastRecentlyUsedPackages(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	idle := map[string]time.Duration{"a": time.Minute, "b": time.Hour, "c": 2 * day, "d": 89 * day, "e": 91 * day, "x": 91 * day}
	for limit, want := range map[int64][]string{100: {"a", "b", "c", "d"}, 30: {"a", "b", "c"}, 29: {"a", "b"}, 0: {"a", "b"}} {
		want = append(want, "x") // Its name is no digest.
		cache := t.TempDir()
		for name, since := range idle {
			folder := filepath.Join(cache, "downloads", strings.Repeat(name, 16))
			if err := errors.Join(os.MkdirAll(folder, 0o700), os.WriteFile(filepath.Join(folder, "p.conda"), make([]byte, 10), 0o600)); err != nil {
				t.Fatal(err)
			}
			setUsed(t, folder, now.Add(-since))
		}
		err := trimCache(cache, limit, now)
		entries, readErr := os.ReadDir(filepath.Join(cache, "downloads"))
		var kept []string
		for _, e := range entries {
			kept = append(kept, e.Name()[:1])
		}
		if err := errors.Join(err, readErr); err != nil || !slices.Equal(kept, want) {
			t.Errorf("a limit of %d bytes kept %v, want %v (%v)", limit, kept, want, err)
		}
	}
}

func TestTrimSparesAPackageThatIsUsedMeanwhile(t *testing.T) {
	folder := t.TempDir()
	setUsed(t, folder, time.Now().Add(-2*maxCacheIdle))
	listed, err := readCacheEntry(folder)
	markUsed(Package{Path: filepath.Join(folder, "p.conda")})
	if err := errors.Join(err, listed.removeUnlessUsed()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(folder); err != nil {
		t.Error(err)
	}
}

func TestADownloadTrimsOnlyWhatTheJobDoesNotUse(t *testing.T) {
	f := newFixture(t, "python", "numpy")
	old := f.resolve(t)
	for _, p := range old {
		setUsed(t, filepath.Dir(p.Path), time.Now().Add(-2*maxCacheIdle))
	}
	f.Packages = []string{"python", "ninja"}
	f.resolve(t)
	for _, p := range old {
		if want := strings.HasPrefix(p.Name, "python"); isCached(p) != want {
			t.Errorf("%s: want cached = %v", p.Name, want)
		}
	}
	if f.downloads.Load() != 3 || strings.Contains(f.log, "warning") {
		t.Errorf("%d downloads, want 3:\n%s", f.downloads.Load(), f.log)
	}
}
