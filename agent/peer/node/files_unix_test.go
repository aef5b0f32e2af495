//go:build unix

package node

import (
	"os"
	"testing"

	"idlegrid/jobs"
)

func TestClassOfUnreadableFolderIsDenied(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root can read every folder")
	}
	for _, mode := range []os.FileMode{0, 0o400} { // the folder cannot be opened; its files cannot
		state := t.TempDir()
		if err := os.Chmod(state, mode); err != nil {
			t.Fatal(err)
		}
		if _, err := ClassOf(state); jobs.KindOf(err) != jobs.Denied {
			t.Errorf("mode %#o: got %v of kind %v, want Denied", mode, err, jobs.KindOf(err))
		}
	}
}
