package results

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"idlegrid/jobs/ledger"
)

// maxListedRenames is the number of files that a warning names.
const maxListedRenames = 3

// RenameWarning describes the files of the units and of the combine step that are stored under other names, or returns "".
func (f *Folder) RenameWarning() (string, error) {
	var listed []string
	var unlisted int
	for folder := range f.outcomeFolders {
		renamed, err := f.readRenames(folder)
		if err != nil {
			return "", fmt.Errorf("read %s/%s: %w", folder, renamesFile, err)
		}
		for _, name := range slices.Sorted(maps.Keys(renamed)) {
			switch change := fmt.Sprintf("%.200q to %.200q", name, renamed[name]); {
			case slices.Contains(listed, change):
			case len(listed) < maxListedRenames:
				listed = append(listed, change)
			default:
				unlisted++
			}
		}
	}
	if len(listed) == 0 {
		return "", nil
	}
	if unlisted > 0 {
		listed = append(listed, fmt.Sprintf("and %d more", unlisted))
	}
	return "renamed result files whose names this system cannot store: " + strings.Join(listed, ", "), nil
}

// outcomeFolders iterates over the folders of the units that have an outcome, and then that of the combine step.
func (f *Folder) outcomeFolders(yield func(string) bool) {
	for row := range f.Rows().All() {
		if row.Status != ledger.Open && !yield(unitFolder(row.Unit)) {
			return
		}
	}
	yield(combinedFolder)
}
