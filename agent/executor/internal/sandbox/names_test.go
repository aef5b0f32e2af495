package sandbox

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestJoblibsFilesFitIntoWindowsPathLimit(t *testing.T) {
	root := t.TempDir()
	parent, err := NewParent(root)
	if err != nil {
		t.Fatal(err)
	}
	dir, err := makeRandomFolder(parent, "", stageNameLength)
	if err != nil {
		t.Fatal(err)
	}
	uuid := strings.Repeat("f", 32)
	path := `C:\ProgramData\idlegrid\agent\work` + strings.TrimPrefix(containerTempFolder(dir), root) +
		`\joblib_memmapping_folder_123456_` + uuid + "_" + uuid + `\123456-123456789012345-` + uuid + ".pkl"
	if len(path) > 259 {
		t.Errorf("%s has %d characters", path, len(path))
	}
}

func TestProfileNames(t *testing.T) {
	for dir, want := range map[string]string{
		"idlegrid-units-abcd/efg234": "idlegrid.efg234",
		// The profile that a killed agent of an earlier release has left.
		"idlegrid-units-1234567890/sandbox-987654321": "idlegrid.464724039045dce0",
	} {
		if got := profileName(filepath.FromSlash(dir)); got != want {
			t.Errorf("%s: got %s, want %s", dir, got, want)
		}
	}
}

func TestRandomFoldersAreNeverShared(t *testing.T) {
	parent := t.TempDir()
	const count = 20 // of 32 possible names
	for range count {
		if _, err := makeRandomFolder(parent, "", 1); err != nil {
			t.Fatal(err)
		}
	}
	if entries, err := os.ReadDir(parent); len(entries) != count {
		t.Errorf("got %d folders, error %v", len(entries), err)
	}
	if _, err := makeRandomFolder(parent, "", 0); !os.IsExist(err) {
		t.Errorf("got %v when all names are taken", err)
	}
}
