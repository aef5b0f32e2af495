package userfolder

import (
	"cmp"
	"fmt"
	"iter"
	"os"
	"path"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

// unitFile is a result file and its state in one call of Collect.
type unitFile struct {
	results.File
	key       string      // see results.Folder.PathKey
	written   jobs.Digest // zero unless this Collect wrote the file
	overwrote bool        // it took the place of a user's file
	withheld  bool
	isTrace   bool // it only shows that a database in the target was opened
}

func (u *unitFile) digest(from *results.Folder) (jobs.Digest, error) {
	return undo.DigestOf(func(name string) (*os.File, error) { return from.OpenFile(u.Unit, name) }, u.Path)
}

// fileList holds result files, sorted by key and then by unit.
type fileList []unitFile

func listFiles(from *results.Folder, except []string) (fileList, error) {
	found, err := from.Files()
	files := make(fileList, 0, len(found))
	for _, file := range found {
		if !slices.Contains(except, file.Path) {
			files = append(files, unitFile{File: file, key: from.PathKey(file.Path)})
		}
	}
	slices.SortFunc(files, func(a, b unitFile) int { return cmp.Or(strings.Compare(a.key, b.key), cmp.Compare(a.Unit, b.Unit)) })
	return files, err
}

// FileNames returns the paths of all accepted units' files, in the order in which Collect delivers them.
func FileNames(from *results.Folder) ([]string, error) {
	files, err := listFiles(from, nil)
	names := make([]string, len(files))
	for i := range files {
		names[i] = files[i].Path
	}
	return names, err
}

// byKey iterates over the groups of files that have the same key.
func (l fileList) byKey() iter.Seq2[string, fileList] {
	return lists.Groups(l, func(file *unitFile) string { return file.key })
}

func (l fileList) search(key string) (int, bool) {
	return slices.BinarySearchFunc(l, key, func(file unitFile, key string) int { return strings.Compare(file.key, key) })
}

// at returns the first file with a key, or nil.
func (l fileList) at(key string) *unitFile {
	if i, found := l.search(key); found {
		return &l[i]
	}
	return nil
}

// below returns the first file in the folder with a key, at any depth, or nil.
func (l fileList) below(key string) *unitFile {
	if i, _ := l.search(key + "/"); i < len(l) && strings.HasPrefix(l[i].key, key+"/") {
		return &l[i]
	}
	return nil
}

// clashOf describes how units disagree about a file's path, or returns "" if they agree.
func (c *collection) clashOf(file *unitFile, others []unitFile) (string, error) {
	asFile, inFolder := file, c.files.below(file.key)
	for parent := path.Dir(file.key); inFolder == nil && parent != "."; parent = path.Dir(parent) {
		if asFile = c.files.at(parent); asFile != nil {
			inFolder = file
		}
	}
	if inFolder != nil {
		return fmt.Sprintf("%s wrote %.200q as a file and %s as a folder", c.describe(asFile.Unit), asFile.Path, c.describe(inFolder.Unit)), nil
	}
	other, err := firstDifferent(c.from, file, others)
	if other == nil || err != nil {
		return "", err
	}
	reason := fmt.Sprintf("%s and %s wrote different contents", c.describe(file.Unit), c.describe(other.Unit))
	if other.Path != file.Path {
		reason += fmt.Sprintf(", and %.200q is the same name on this system", other.Path)
	}
	return reason, nil
}

// firstDifferent returns the first of others whose content differs from that of file, or nil.
func firstDifferent(from *results.Folder, file *unitFile, others []unitFile) (*unitFile, error) {
	if len(others) == 0 {
		return nil, nil
	}
	want, err := file.digest(from)
	if err != nil {
		return nil, err
	}
	for i := range others {
		if others[i].Size != file.Size {
			return &others[i], nil
		}
		if got, err := others[i].digest(from); got != want || err != nil {
			return &others[i], err
		}
	}
	return nil, nil
}

// describe names a unit and its parameters.
func (c *collection) describe(unit uint64) string {
	p, err := c.from.Parameters()
	if err != nil || len(p.Columns()) == 0 {
		return fmt.Sprint("unit ", unit)
	}
	return fmt.Sprintf("unit %d (%.80q)", unit, strings.Join(p.Values(unit), " "))
}

// Repeated returns the files that several accepted units have written with the same contents, except some paths and the logs of
// databases. In a direct run, the units may all have appended to one file.
func Repeated(from *results.Folder, except []string) (names []string, _ error) {
	files, err := listFiles(from, except)
	if err != nil {
		return nil, err
	}
	for _, versions := range files.byKey() {
		first := &versions[0]
		if len(versions) == 1 || first.Size == 0 || databaseOf(first.Path) != "" || strings.HasSuffix(first.Path, "-shm") {
			continue
		}
		if other, err := firstDifferent(from, first, versions[1:]); err != nil {
			return nil, err
		} else if other == nil {
			names = append(names, first.Path)
		}
	}
	return names, nil
}
