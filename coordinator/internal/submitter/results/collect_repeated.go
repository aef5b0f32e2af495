package results

import (
	"bytes"
	"errors"
	"io"

	"idlegrid/jobs/ledger"
)

// textProbe is the number of bytes in which a file must have no NUL to count as text.
const textProbe = 8000

// Repeated returns the text files that several accepted units have written with the same contents, except some paths. In a direct run,
// they may all have appended to one file. Programs do not append to binary files, such as the index that each unit builds.
func (f *Folder) Repeated(except []string) (names []string, _ error) {
	files, err := f.listUnitFiles(except)
	if err != nil {
		return nil, err
	}
	for versions := range files.byKey() {
		if isRepeated, err := f.isRepeated(versions); err != nil {
			return nil, err
		} else if isRepeated {
			names = append(names, versions[0].path)
		}
	}
	return names, nil
}

func (f *Folder) isRepeated(versions fileList) (bool, error) {
	if len(versions) == 1 || versions[0].size == 0 {
		return false, nil
	}
	file, err := f.root.Open(versions[0].source())
	if err != nil {
		return false, err
	}
	head, err := io.ReadAll(io.LimitReader(file, textProbe))
	if err := errors.Join(err, file.Close()); err != nil || bytes.IndexByte(head, 0) >= 0 {
		return false, err
	}
	other, err := f.firstDifferent(&versions[0], versions[1:])
	return other == nil, err
}

// FirstWithoutFiles returns the first accepted unit that has returned no file.
func (f *Folder) FirstWithoutFiles() (unit uint64, found bool, _ error) {
	files, err := f.listUnitFiles(nil)
	hasFiles := map[uint64]bool{}
	for i := range files {
		hasFiles[files[i].unit] = true
	}
	row, found := f.Rows().Find(func(r Row) bool { return r.Status == ledger.Accepted && !hasFiles[r.Unit] })
	return row.Unit, found && err == nil, err
}
