package savedtest

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/backup"
)

func TestMain(m *testing.M) {
	executor.Main()
	m.Run()
}

// TestSavedGrid starts today's programs on each release's folders. It checks each daemon's state before a peer could repair it.
func TestSavedGrid(t *testing.T) {
	forEachRelease(t, 0, func(t *testing.T, r *release) {
		inBubble(t, r, func(g *grid) {
			g.startCoordinator()
			g.checkCoordinator()

			blobs := g.savedBlobs()
			g.openAgents()
			g.checkAgents(blobs)

			g.runAgents()
			g.checkTokens()
			g.checkLogins()
			g.checkEndedJobs()
			g.checkHalfDoneJob()
			g.checkOtherUnfinishedJobs()
			g.checkReuse()
			g.checkRuns()
			g.checkJobList()
			g.checkHistory()
			g.checkNewJob()
			g.checkNothingSetAside()
			if warnings := g.warnings.String(); warnings != "" {
				g.t.Errorf("the daemons have warned:\n%s", warnings)
			}
		})
	})
}

// TestSavedBackup restores each release's backup in place of a lost state folder.
func TestSavedBackup(t *testing.T) {
	forEachRelease(t, hasBackup, func(t *testing.T, r *release) {
		inBubble(t, r, func(g *grid) {
			g.restoreBackup()
			g.startCoordinator()
			g.checkCoordinator()
			g.checkGroup(true)

			g.openAgents()
			g.runAgents()
			g.expectRefusal("unused", "restored")
			g.checkHalfDoneJob()
			g.checkNothingSetAside()
		})
	})
}

func (g *grid) restoreBackup() {
	state := g.path("coordinator")
	must(g.t, os.RemoveAll(state))
	must(g.t, os.Mkdir(state, 0o700))
	dir, err := os.OpenRoot(state)
	must(g.t, err)
	defer dir.Close()
	_, err = backup.Restore(g.t.Context(), dir, strings.NewReader(readFile(g.t, g.path("backup.tar"))))
	must(g.t, err)
}

func (g *grid) checkNothingSetAside() {
	must(g.t, filepath.WalkDir(g.dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && strings.Contains(entry.Name(), "damaged") {
			g.t.Errorf("a file was set aside: %s", path)
		}
		if os.IsNotExist(err) { // A daemon has removed a temporary file.
			return nil
		}
		return err
	}))
}
