package userfolder

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/undo"
)

// earlierFile is a file that an earlier Collect wrote.
type earlierFile struct {
	provenance.File
	key       string // see results.Folder.PathKey
	removable bool   // stale and unchanged
	gone      bool   // missing, removed, overwritten, or now an input
}

func (c *collection) loadEarlier() {
	files := c.options.Written.Collected(c.from.Dir(), c.target.dir)
	c.earlier = make([]earlierFile, len(files))
	for i, file := range files {
		c.earlier[i] = earlierFile{File: file, key: c.from.PathKey(file.Path)}
	}
	slices.SortFunc(c.earlier, func(a, b earlierFile) int { return strings.Compare(a.key, b.key) })
}

func (c *collection) findEarlier(key string) *earlierFile {
	i, found := slices.BinarySearchFunc(c.earlier, key, func(file earlierFile, key string) int { return strings.Compare(file.key, key) })
	if !found {
		return nil
	}
	return &c.earlier[i]
}

// handleStale removes or reports the earlier files that the current results lack.
func (c *collection) handleStale() error {
	emptied := map[string]bool{} // the folders from which files were removed
	isSkipped := c.skippedFolders()
	for i := range c.earlier {
		old := &c.earlier[i]
		if c.files.at(old.key) != nil || slices.Contains(c.options.Except, old.Path) {
			continue
		}
		if err := c.checkStale(old); err != nil {
			return fmt.Errorf("check the earlier file %.200q: %w", old.Path, err)
		}
		if old.removable = old.removable && !isSkipped(old.Path); old.removable && c.options.Replace {
			if err := c.target.backups.Remove(c.target.pathOf(old.Path)); err != nil {
				return fmt.Errorf("remove the earlier file %.200q: %w", old.Path, err)
			}
			old.gone, emptied[path.Dir(old.Path)] = true, true
			c.result.Removed++
		} else if !old.gone {
			c.result.Stale = append(c.result.Stale, old.Path)
		}
	}
	return c.removeEmptied(slices.Sorted(maps.Keys(emptied)))
}

// skippedFolders returns a function that reports whether a path is in one of the units' Folders into which no unit has written.
func (c *collection) skippedFolders() func(name string) bool {
	isSkipped := map[string]bool{}
	for _, folder := range c.options.Folders {
		for ; folder != "." && c.files.below(c.from.PathKey(folder)) == nil; folder = path.Dir(folder) {
			isSkipped[folder] = true
		}
	}
	return func(name string) bool {
		for name != "." && !isSkipped[name] {
			name = path.Dir(name)
		}
		return isSkipped[name]
	}
}

// checkStale sets gone and removable.
func (c *collection) checkStale(old *earlierFile) error {
	existing, _, err := c.target.inspect(old.Path)
	if err != nil {
		return err
	}
	if old.gone = existing == nil; old.gone {
		return nil
	}
	digest, err := undo.DigestOf(c.target.root.Open, old.Path)
	if err != nil {
		return err
	}
	old.removable = digest == old.Digest
	if c.options.IsInput != nil { // A unit that leaves an input unchanged does not return it.
		isInput, certain := c.options.IsInput(old.Path, digest)
		old.gone, old.removable = isInput, old.removable && !isInput && certain
	}
	return nil
}

// removeEmptied removes those of the folders and their parents that are empty and that no current file needs. An empty folder that the
// user had made stays, because a script may need it.
func (c *collection) removeEmptied(emptied []string) error {
	deliveries := c.options.Written.Deliveries(c.target.dir)
	for _, folder := range emptied {
		for ; folder != "." && c.files.below(c.from.PathKey(folder)) == nil && deliveries.Of(folder).Effect != folders.Filled; folder = path.Dir(folder) {
			empty, err := c.target.isEmptyFolder(folder)
			if empty {
				err = c.target.remove(folder)
			}
			if err != nil {
				return fmt.Errorf("remove the emptied folder %.200q: %w", folder, err)
			}
			if !empty {
				break
			}
		}
	}
	return nil
}

// reportIfEarlier reports an earlier file at a withheld path as stale.
func (c *collection) reportIfEarlier(key string) error {
	old := c.findEarlier(key)
	if old == nil {
		return nil
	}
	existing, _, err := c.target.inspect(old.Path)
	if err != nil {
		return err
	}
	if old.gone = existing == nil; !old.gone {
		c.result.Stale = append(c.result.Stale, old.Path)
	}
	return nil
}

// isRemovable reports whether Replace would remove a file or folder, because it consists of unchanged stale files.
func (c *collection) isRemovable(name string) (bool, error) {
	info, err := c.target.root.Lstat(name)
	if err != nil || c.options.Replace {
		return false, err
	}
	if !info.IsDir() {
		old := c.findEarlier(c.from.PathKey(name))
		return old != nil && old.removable, nil
	}
	entries, err := fs.ReadDir(c.target.root.FS(), name)
	if err != nil {
		return false, err
	}
	for _, e := range entries {
		if removable, err := c.isRemovable(path.Join(name, e.Name())); !removable {
			return false, err
		}
	}
	return len(entries) > 0, nil
}
