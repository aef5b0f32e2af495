package results

import (
	"path"
	"strings"

	"idlegrid/jobs/ledger"
)

// Repeated returns the files that several accepted units have written with the same contents, except some paths and the logs of
// databases. In a direct run, the units may all have appended to one file.
func (f *Folder) Repeated(except []string) (names []string, _ error) {
	files, err := f.listUnitFiles(except)
	if err != nil {
		return nil, err
	}
	for versions := range files.byKey() {
		first := &versions[0]
		if len(versions) == 1 || first.size == 0 || databaseOf(first.path) != "" || strings.HasSuffix(first.path, "-shm") {
			continue
		}
		if other, err := f.firstDifferent(first, versions[1:]); err != nil {
			return nil, err
		} else if other == nil {
			names = append(names, first.path)
		}
	}
	return names, nil
}

// FirstWithout returns the first accepted unit that has returned no file with an extension, such as .csv.
func (f *Folder) FirstWithout(extension string) (unit uint64, found bool, _ error) {
	files, err := f.listUnitFiles(nil)
	hasFile := map[uint64]bool{}
	for i := range files {
		hasFile[files[i].unit] = hasFile[files[i].unit] || path.Ext(files[i].path) == extension
	}
	row, found := f.Rows().Find(func(r Row) bool { return r.Status == ledger.Accepted && !hasFile[r.Unit] })
	return row.Unit, found && err == nil, err
}
