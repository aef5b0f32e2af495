package jobdir

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
)

// linkFS is a Dir as a file system. It lists large folders quickly, because a job may lie among many unrelated files.
type linkFS struct{ *Dir }

// FS returns the folder as a file system.
func (d *Dir) FS() fs.FS { return linkFS{d} }

func (f linkFS) Open(name string) (fs.File, error) {
	file, err := inRoot(f.Dir, name, openForListing)
	if folder, ok := file.(fs.ReadDirFile); ok && name == "." {
		return topFolder{folder, f.top}, err
	}
	return file, err
}

// topFolder is the job's folder, whose whole listing is read only once.
type topFolder struct {
	fs.ReadDirFile
	entries func() ([]fs.DirEntry, error)
}

func (f topFolder) ReadDir(limit int) ([]fs.DirEntry, error) {
	if limit > 0 {
		return f.ReadDirFile.ReadDir(limit)
	}
	entries, err := f.entries()
	return slices.Clone(entries), err
}

func listRoot(root *os.Root) ([]fs.DirEntry, error) {
	file, err := openForListing(root, ".")
	if err != nil {
		return nil, err
	}
	defer file.Close()                       // It is only read.
	return file.(fs.ReadDirFile).ReadDir(-1) //nolint:forcetypeassert // It is an os.File.
}

// openForListing opens a folder a second time by its path, because listing one that an os.Root has opened examines each of its files. It
// returns any other file as the root has opened it, and also a folder to which the path no longer leads.
func openForListing(root *os.Root, name string) (fs.File, error) {
	file, err := root.FS().Open(name)
	if err != nil || runtime.GOOS == "windows" { // A listing there has the files' attributes anyway.
		return file, err
	}
	opened, err := file.Stat()
	if err != nil || !opened.IsDir() {
		return file, nil //nolint:nilerr // Reading the file reports its faults.
	}
	if again, err := os.Open(filepath.Join(root.Name(), name) + "/."); err == nil {
		if info, err := again.Stat(); err == nil && os.SameFile(opened, info) {
			_ = file.Close() // It was not even read.
			return again, nil
		}
		_ = again.Close() // The same.
	}
	return file, nil
}
