package results

import (
	"fmt"
	"io/fs"
	"maps"
	"sync"

	"idlegrid/agent/peer/durable"
	"idlegrid/coordinator/internal/submitter/flush"
)

// unitsPerFlush bounds the file names that Sync holds in memory.
const unitsPerFlush = 1024

// Flusher remembers which units of a results folder are on disk, so that Sync flushes each only once. It may outlast the open Folder.
// The zero value knows of no unit, and so also flushes those that an interrupted process has left.
type Flusher struct {
	Method flush.Method

	mu      sync.Mutex
	flushed map[uint64]int64 // by unit: the modification time of its folder, which changes if another gridctl writes it again
}

func (fl *Flusher) forget(unit uint64) {
	fl.mu.Lock()
	defer fl.mu.Unlock()
	delete(fl.flushed, unit)
}

// SetFlusher continues with the Flusher that the folder had when it was last open. Call it before Put and Sync.
func (f *Folder) SetFlusher(fl *Flusher) { f.flusher = fl }

// Sync returns when everything in the folder is on disk.
func (f *Folder) Sync() error {
	fl := f.flusher
	fl.mu.Lock()
	defer fl.mu.Unlock()
	if fl.flushed == nil {
		fl.flushed = map[uint64]int64{}
	}
	// job.json and units.json are flushed when they are written. Flushing one again commits the renames of ReplaceParent.
	names, err := f.appendFiles([]string{indexFile}, combinedFolder)
	if err != nil {
		return err
	}
	batch := map[uint64]int64{}
	flushBatch := func() error {
		if err := fl.Method.Files(f.root, names); err != nil {
			return err
		}
		maps.Copy(fl.flushed, batch)
		clear(batch)
		names = names[:0]
		return nil
	}
	err = f.eachEntry(unitsFolder, func(e fs.DirEntry) error {
		unit, ok := f.unitOf(e.Name())
		if !ok {
			return nil
		}
		info, err := e.Info()
		if err != nil {
			return durable.IgnoreMissing(err)
		}
		if modified, known := fl.flushed[unit]; known && modified == info.ModTime().UnixNano() {
			return nil
		}
		batch[unit] = info.ModTime().UnixNano()
		if names, err = f.appendFiles(names, unitFolder(unit)); err != nil || len(batch) < unitsPerFlush {
			return err
		}
		return flushBatch()
	})
	if err != nil {
		return err
	}
	return flushBatch()
}

// appendFiles appends the files below a folder, which need not exist.
func (f *Folder) appendFiles(names []string, folder string) ([]string, error) {
	err := fs.WalkDir(f.root.FS(), folder, func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			names = append(names, name)
		}
		return durable.IgnoreMissing(err)
	})
	if err != nil {
		return nil, fmt.Errorf("list the results: %w", err)
	}
	return names, nil
}
