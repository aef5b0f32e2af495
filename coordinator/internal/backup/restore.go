package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/service"
	"idlegrid/coordinator/internal/restores"
	"idlegrid/jobs"
)

// keyFiles make a folder a grid's. They are restored last, so that an interrupted restore cannot be started and can be repeated.
var keyFiles = []string{"issuing.pem", "key.pem"}

// stateNames are the patterns of the names that a coordinator or its operator may have left in a state folder.
var stateNames = []string{
	"*.pem", "flags.yaml", "coordinator.yaml", "page.default", "grid.json", "peers.json", "revoked.pb", "restored", "records.db*",
	"accounts.db", "blobs", "audit", "*.damaged*", "gridcoordinator*.log*", setAsidePrefix + "*",
}

const setAsidePrefix = "before-restore-"

// Restored describes a restore.
type Restored struct {
	Summary
	// SetAside is the folder, inside the state folder, with the files that were replaced. It is empty if there were none.
	SetAside string
}

// Restore fills a state folder that has no grid from a backup, and marks it as restored. It changes none of the folder's files
// until the whole backup is verified. The new files belong to the folder's owner.
func Restore(ctx context.Context, dir *os.Root, from io.Reader) (r Restored, err error) {
	if err := checkVacant(dir); err != nil {
		return r, err
	}
	staging, err := makeWorkFolder(dir)
	if err != nil {
		return r, jobs.WithHint(err, "run this as the administrator, or as the owner of %s", dir.Name())
	}
	defer func() { err = errors.Join(err, dir.RemoveAll(staging)) }()
	if r.Summary, err = stage(dir, staging, bufio.NewReaderSize(interruptible{ctx.Err, from}, 1<<16)); err != nil {
		return r, err
	}
	if err := checkVacant(dir); err != nil { // Reading may have taken long.
		return r, err
	}
	if err := checkNoUnrelatedFiles(dir, staging); err != nil {
		return r, err
	}
	if err := service.KeepOwner(dir); err != nil {
		return r, err
	}
	if r.SetAside, err = moveIntoPlace(dir, staging); r.SetAside != "" {
		err = errors.Join(err, service.KeepOwner(dir))
	}
	return r, err
}

func checkVacant(dir *os.Root) error {
	switch running, err := node.Running(dir.Name()); {
	case err != nil:
		return err
	case running:
		return jobs.WithHint(jobs.Errorf(jobs.Exists, "a coordinator or agent is running on %s", dir.Name()),
			"stop it and move its folder away first; jobs keep running without the coordinator")
	}
	for _, name := range keyFiles {
		switch _, err := dir.Lstat(name); {
		case err == nil:
			return jobs.WithHint(jobs.Errorf(jobs.Exists, "%s already has a grid: it contains %s", dir.Name(), name),
				"move the folder away first, or name an empty one with --state")
		case !errors.Is(err, fs.ErrNotExist):
			return err
		}
	}
	return nil
}

// checkNoUnrelatedFiles refuses a folder that is used for something else. Names that the staged backup has too are accepted, so
// that an interrupted restore can be repeated.
func checkNoUnrelatedFiles(dir *os.Root, staging string) error {
	entries, err := fs.ReadDir(dir.FS(), ".")
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		if _, err := dir.Lstat(path.Join(staging, name)); err != nil && !isExcluded(name) && !matchesAny(stateNames, name) {
			return jobs.WithHint(jobs.Errorf(jobs.Exists, "%s contains %q, which is not a coordinator's file", dir.Name(), name),
				"name a new or empty folder with --state, or move unrelated files away")
		}
	}
	return nil
}

// stage unpacks a backup into an empty folder, checks that it has a grid, and marks it as restored.
func stage(state *os.Root, folder string, from io.Reader) (Summary, error) {
	dir, err := state.OpenRoot(folder)
	if err != nil {
		return Summary{}, err
	}
	defer dir.Close() // synced below
	folders := map[string]bool{}
	summary, err := read(from, func(e entry) error {
		folders[path.Dir(e.name)] = true
		return unpack(dir, e)
	})
	if err != nil {
		return summary, err
	}
	for name := range folders {
		if err := durable.SyncFolder(dir, name); err != nil {
			return summary, err
		}
	}
	if _, err := openGrid(dir); err != nil {
		return summary, damaged("it lacks the keys of a coordinator: %v", err)
	}
	return summary, markRestored(dir)
}

func unpack(dir *os.Root, e entry) error {
	if err := dir.MkdirAll(path.Dir(e.name), 0o700); err != nil {
		return err
	}
	f, err := dir.OpenFile(e.name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if _, err = io.Copy(f, e.content); err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return dir.Chtimes(e.name, e.modified, e.modified) // The blob store and the audit log read these times.
}

// markRestored voids all tokens made so far, and leaves a marker for the restore detector. Earlier releases ignore the marker,
// but honour the time in grid.json.
func markRestored(dir *os.Root) error {
	at := time.Now().Truncate(time.Second).Add(time.Second)
	time.Sleep(time.Until(at)) // Tokens are dated in seconds, and those made after the restore must be valid.
	grid, err := node.LoadGrid(dir)
	if err == nil {
		grid.TokensSince = at
		err = node.SaveGrid(dir, grid)
	}
	if err != nil && jobs.KindOf(err) != jobs.NotFound { // A coordinator without grid.json voids the tokens itself.
		return err
	}
	return restores.Mark(dir, at)
}

// moveIntoPlace moves the content of the staging folder up into the state folder. Files that are in the way go to a new folder,
// whose name it returns.
func moveIntoPlace(dir *os.Root, staging string) (setAside string, err error) {
	entries, err := fs.ReadDir(dir.FS(), staging)
	if err != nil {
		return "", err
	}
	slices.SortStableFunc(entries, func(a, b fs.DirEntry) int { return slices.Index(keyFiles, a.Name()) - slices.Index(keyFiles, b.Name()) })
	aside := setAsidePrefix + time.Now().UTC().Format("20060102T150405Z")
	rename := func(from, to string) error {
		return durable.RetryWhileOpen(func() error { return dir.Rename(from, to) })
	}
	for _, e := range entries {
		name := e.Name()
		if _, err := dir.Lstat(name); err == nil {
			setAside = aside
			if err := errors.Join(dir.MkdirAll(aside, 0o700), rename(name, path.Join(aside, name))); err != nil {
				return setAside, fmt.Errorf("set the existing %s aside: %w", name, err)
			}
		}
		if name == keyFiles[0] {
			if err := durable.SyncFolder(dir, "."); err != nil {
				return setAside, err
			}
		}
		if err := rename(path.Join(staging, name), name); err != nil {
			return setAside, err
		}
	}
	return setAside, durable.SyncFolder(dir, ".")
}
