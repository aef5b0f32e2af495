package results

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs/ledger"
)

// errMayBeResult ends the search of holdsOnlyFailures.
var errMayBeResult = errors.New("the folder may hold a result")

// holdsOnlyFailures reports whether another job may take the folder without the user's permission. That is so if a unit has failed,
// none has succeeded, and there is no combined output. Anything unreadable counts as a success. A folder without any result does not
// qualify, because it belongs to a wait that can be resumed.
//
// It reads both units.json and the units' folders: a failure without output has no folder, and an interrupted download leaves
// folders that units.json does not list.
func (f *Folder) holdsOnlyFailures() bool {
	if _, err := f.root.Lstat(combinedFolder); !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	hasFailure := false
	err := f.eachIndexEntry(func(e indexEntry) error {
		if e.Status == ledger.Accepted.String() {
			return errMayBeResult
		}
		hasFailure = hasFailure || e.Status == ledger.Failed.String()
		return nil
	})
	if durable.IgnoreMissing(err) != nil {
		return false
	}
	err = f.eachEntry(unitsFolder, func(e fs.DirEntry) error {
		if durable.IsLeftOver(e.Name()) {
			return nil
		}
		var meta Meta
		text, err := readFile(f.root, path.Join(unitsFolder, e.Name(), metaFile), maxMeta)
		if err != nil || json.Unmarshal(text, &meta) != nil || meta.Failure == nil {
			return errMayBeResult
		}
		hasFailure = true
		return nil
	})
	return hasFailure && durable.IgnoreMissing(err) == nil
}
