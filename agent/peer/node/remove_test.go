package node

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

// TestRemoveAgentInUse: nothing is removed under a process that runs, which may have been started just before. When it
// has ended all goes, and nothing can start there.
func TestRemoveAgentInUse(t *testing.T) {
	inPool(t, func(p *pool) {
		state := p.folder()
		n, err := p.open(1, state)
		p.must(err)
		if err := RemoveAgent(state); jobs.KindOf(err) != jobs.Unavailable {
			t.Errorf("removed under a process: %v", err)
		}
		for _, name := range []string{gridFile, "chain.pem", "key.pem", recordsFile, blobsFolder} {
			if _, err := os.Stat(filepath.Join(state, name)); err != nil {
				t.Error(err)
			}
		}
		p.must(n.Close())
		p.net.Stop("10.0.0.1")
		// What a write that was interrupted leaves.
		p.must(os.WriteFile(filepath.Join(state, durable.TempName()), nil, 0o600))
		p.must(RemoveAgent(state))
		if left, err := os.ReadDir(state); err != nil || len(left) > 0 {
			t.Errorf("left %v (%v)", left, err)
		}
		if _, err := p.open(1, state); jobs.KindOf(err) != jobs.NotFound {
			t.Errorf("started on nothing: %v", err)
		}
	})
}

// Root ignores permissions, so this test is only effective for other users.
func TestRemoveAgentWithReadOnlyFolders(t *testing.T) {
	inPool(t, func(p *pool) {
		state, outside := p.folder(), p.t.TempDir()
		packages := filepath.Join(state, "environments", "python")
		hidden := filepath.Join(packages, "hidden")
		p.must(os.MkdirAll(hidden, 0o700))
		p.must(os.WriteFile(filepath.Join(hidden, "module.py"), nil, 0o400))
		if runtime.GOOS != "windows" {
			p.must(os.Symlink(outside, filepath.Join(packages, "link")))
		}
		p.must(errors.Join(os.Chmod(hidden, 0), os.Chmod(packages, 0o555)))

		p.must(RemoveAgent(state, "environments"))
		if left, err := os.ReadDir(state); err != nil || len(left) > 0 {
			t.Errorf("left %v (%v)", left, err)
		}
		if _, err := os.Stat(outside); err != nil {
			t.Errorf("the target of a link was removed: %v", err)
		}
	})
}
