package table

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/agent/peer/durable"
)

func TestAbandonedTablesAreRemoved(t *testing.T) {
	name, old := filepath.Join(t.TempDir(), "all.csv"), time.Now().Add(-2*time.Hour)
	abandoned, active, notes := name+durable.TempName(), name+durable.TempName(), name+".tmp-notes"
	for file, written := range map[string]time.Time{abandoned: old, active: time.Now(), notes: old} {
		if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Chtimes(file, written, written)); err != nil {
			t.Fatal(err)
		}
	}
	table, err := Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer table.Close()
	for file, stays := range map[string]bool{abandoned: false, active: true, notes: true} {
		if _, err := os.Stat(file); (err == nil) != stays {
			t.Errorf("%s: %v", file, err)
		}
	}
}
