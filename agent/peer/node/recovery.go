package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
)

const (
	// damagedSuffix is added to the name of a file that is set aside. Only the latest such copy is kept.
	damagedSuffix = ".damaged"
	// damageMarker exists while a damaged records.db could not be set aside. Windows does not rename a mapped file, so the
	// next process has to do it.
	damageMarker = recordsFile + ".set-aside"
)

// DamagedFiles returns the paths of the damaged files that were set aside in a state folder.
func DamagedFiles(state string) (paths []string) {
	for _, name := range []string{recordsFile, peersFile} {
		path := filepath.Join(state, name+damagedSuffix)
		if _, err := os.Lstat(path); err == nil {
			paths = append(paths, path)
		}
	}
	return paths
}

// openStore opens the records. A damaged file is replaced by an empty store, which the usual syncs fill again.
func (n *Node) openStore(o records.Options) error {
	err := n.tryStore(o)
	if !errors.Is(err, records.ErrDamaged) {
		return err
	}
	if err := n.setRecordsAside(err); err != nil {
		return err
	}
	return n.tryStore(o)
}

func (n *Node) tryStore(o records.Options) (err error) {
	if n.hasFile(damageMarker) {
		return fmt.Errorf("the last run found that %s %w", recordsFile, records.ErrDamaged)
	}
	// bbolt takes an empty file for a new one. The blobs folder shows that it is not: that is made after the records.
	if info, err := n.dir.Stat(recordsFile); err == nil && info.Mode().IsRegular() && info.Size() == 0 && n.hasFile(blobsFolder) {
		return fmt.Errorf("%s %w: it is empty", recordsFile, records.ErrDamaged)
	}
	if n.Identity().Caller().Role == peer.Coordinator && LostRecords(n.dir) {
		if err := n.voidTokens(); err != nil {
			return err
		}
	}
	n.Store, err = records.Open(o)
	return err
}

// voidTokens invalidates all tokens made so far, because the list of used ones was lost with the records. It must finish
// before a new records.db hides the loss.
func (n *Node) voidTokens() error {
	grid, err := LoadGrid(n.dir)
	if err != nil {
		return err
	}
	n.log.Warn("the list of used tokens was lost with records.db: all earlier tokens are void", "folder", n.o.State)
	grid.TokensSince = time.Now().Truncate(time.Second).Add(time.Second)
	time.Sleep(time.Until(grid.TokensSince)) // tokens are dated in seconds, and those made after this start must be valid
	return SaveGrid(n.dir, grid)
}

func (n *Node) setRecordsAside(damage error) error {
	if err := n.setAside(recordsFile, damage); err != nil {
		return errors.Join(err, durable.WriteFile(n.dir, damageMarker, nil, 0o600))
	}
	return n.dir.RemoveAll(damageMarker)
}

func (n *Node) setAside(name string, damage error) error {
	switch err := n.dir.Rename(name, name+damagedSuffix); {
	case errors.Is(err, fs.ErrNotExist):
		return nil // it was moved already
	case err != nil:
		return fmt.Errorf("%w, and it cannot be set aside: %w", damage, err)
	}
	n.log.Error("set a damaged file aside, recovering its content from peers", "file", filepath.Join(n.o.State, name+damagedSuffix),
		"err", damage, "hint", "check this machine's disk, then delete the file")
	return nil
}

// loadPeers is LoadPeers that sets a damaged file aside. The coordinator's address, or a call by any peer, leads back into
// the pool.
func (n *Node) loadPeers() ([]string, error) {
	addresses, err := LoadPeers(n.dir)
	if jobs.KindOf(err) == jobs.Corrupt {
		return nil, n.setAside(peersFile, err)
	}
	return addresses, err
}

func (n *Node) hasFile(name string) bool {
	_, err := n.dir.Lstat(name)
	return err == nil
}
