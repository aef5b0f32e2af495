package environment

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLockFileIsBounded(t *testing.T) {
	dir := t.TempDir()
	large := filepath.Join(dir, "job.lock")
	if err := errors.Join(os.WriteFile(large, nil, 0o600), os.Truncate(large, maxLockSize+1)); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{large: "more than 16 MiB", dir: "not a regular file"} {
		if _, err := readLock(path); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
