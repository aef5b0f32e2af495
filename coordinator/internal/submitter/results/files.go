package results

import (
	"encoding/base32"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// File is a regular file in a unit's out folder.
type File struct {
	Unit       uint64
	Path       string // as it is stored, with slashes
	Size       int64
	Executable bool
}

// IsExecutable reports whether a file's owner may run it.
func IsExecutable(mode fs.FileMode) bool { return mode&0o100 != 0 }

// Files returns the files of all accepted units, in unit order.
func (f *Folder) Files() (files []File, _ error) {
	for row := range f.Rows().All() {
		if row.Status != ledger.Accepted {
			continue
		}
		out := path.Join(unitFolder(row.Unit), outFolder)
		found, err := list(f.root, out)
		if err != nil {
			return nil, fmt.Errorf("list the files of unit %d: %w", row.Unit, err)
		}
		for _, file := range found {
			file.Unit, file.Path = row.Unit, strings.Clone(strings.TrimPrefix(file.Path, out+"/"))
			files = append(files, file)
		}
	}
	return files, nil
}

// OpenFile opens a file in a unit's out folder.
func (f *Folder) OpenFile(unit uint64, name string) (*os.File, error) {
	return f.root.Open(path.Join(unitFolder(unit), outFolder, name))
}

// FirstWithout returns the first accepted unit that has returned no file with an extension, such as .csv.
func (f *Folder) FirstWithout(extension string) (unit uint64, found bool, _ error) {
	files, err := f.Files()
	hasFile := map[uint64]bool{}
	for i := range files {
		hasFile[files[i].Unit] = hasFile[files[i].Unit] || path.Ext(files[i].Path) == extension
	}
	row, found := f.Rows().Find(func(r Row) bool { return r.Status == ledger.Accepted && !hasFile[r.Unit] })
	return row.Unit, found && err == nil, err
}

// PutTree stores the files below a folder as the result of unit 0.
func (f *Folder) PutTree(from string) error {
	root, err := os.OpenRoot(from)
	if err != nil {
		return err
	}
	defer root.Close() // It is only read.
	found, err := list(root, ".")
	if err != nil {
		return err
	}
	outcome := (&record.Outcome{}).Stream()
	for _, file := range found {
		open := func() (io.ReadCloser, error) { return root.Open(file.Path) }
		outcome.Files = append(outcome.Files, record.StreamFile{Path: file.Path, Content: record.Content{Size: file.Size, Open: open}})
	}
	err = f.Put(0, &Result{Status: ledger.Accepted, Stream: outcome})
	for _, file := range found {
		if err == nil && file.Executable {
			err = f.root.Chmod(path.Join(unitFolder(0), outFolder, file.Path), FilePermissions(true))
		}
	}
	return err
}

// ExportTempName returns the name of a file that is being exported from this folder. It is the same in every export, so that the
// next one removes the partial file of a killed process. The folder's lock keeps two processes from using it at once.
func (f *Folder) ExportTempName() string {
	const length = 26 // as durable.IsLeftOver expects
	digest := jobs.DigestOf([]byte(f.job.ID.String() + f.dir))
	return ".tmp-" + base32.StdEncoding.EncodeToString(digest[:])[:length]
}
