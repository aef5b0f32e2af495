//go:build linux || windows

package sandbox

import (
	"archive/tar"
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"idlegrid/agent/executor/internal/outputs"
	"idlegrid/agent/executor/internal/restart"
)

// typeDeleted is the type of an archive entry for an input that the unit has deleted.
const typeDeleted = tar.TypeChar

// openRecord is the PAX record that marks a possible result file which was open for writing.
const openRecord = "IDLEGRID.open"

// inventory lists what a paused unit has written, changed and deleted.
type inventory struct {
	entries []archiveEntry
	budget  archiveBudget
	isOpen  map[string]bool // for each regular file, whether it is open for writing
}

func (v *inventory) add(e archiveEntry) error {
	if err := v.budget.take(e.header); err != nil {
		return fmt.Errorf("%w: %w; keep fewer restart files, and write temporary files to $TMPDIR", restart.ErrTooLarge, err)
	}
	v.entries = append(v.entries, e)
	return nil
}

func (r *restartRun) takeInventory() (*inventory, error) {
	v := &inventory{budget: archiveBudget{limits: r.load.GetLimits()}, isOpen: map[string]bool{}}
	for _, a := range r.workspace.areas() {
		err := fs.WalkDir(r, a.written, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || path == a.written {
				return err
			}
			return r.listFile(v, a, path)
		})
		if err == nil && a.inputs != "" {
			err = r.listDeleted(v, a)
		}
		if err != nil {
			return nil, err
		}
	}
	return v, cmp.Or(v.add(r.stdout.entry(stdoutEntry)), v.add(r.stderr.entry(stderrEntry)))
}

func (r *restartRun) listFile(v *inventory, a area, path string) error {
	info, err := r.root.Lstat(path) // On Windows, a folder's listing has outdated sizes for open files.
	if err != nil || info.Mode()&(fs.ModeDevice|fs.ModeNamedPipe|fs.ModeSocket) != 0 {
		return err
	}
	name := strings.TrimPrefix(path, a.written+"/")
	if same, err := r.isInput(a, name, info); same || err != nil {
		return err
	}
	h, err := headerOf(a.name+"/"+name, info, func() (string, error) { return r.root.Readlink(path) })
	if err == nil && info.Mode().IsRegular() {
		v.isOpen[path], err = r.isOpenForWriting(path)
	}
	if err != nil {
		return err
	}
	if v.isOpen[path] && a.name != homeArea {
		h.PAXRecords = map[string]string{openRecord: "1"}
	}
	return v.add(archiveEntry{h, func() (io.ReadCloser, error) { return r.open(path) }})
}

func (r *restartRun) listDeleted(v *inventory, a area) error {
	found := results{selection: outputs.New(r.load)}
	err := found.findEffects(filepath.Join(r.paths.writable, a.written), a.inputs, ".", !a.isLayer)
	for _, name := range found.effects.Deleted {
		err = cmp.Or(err, v.add(archiveEntry{header: &tar.Header{Name: a.name + "/" + name, Typeflag: typeDeleted}}))
	}
	return err
}

// resemblesInput reports whether a file or folder is an unchanged input, as far as its metadata shows.
func (a area) resemblesInput(name string, file fs.FileInfo) bool {
	if a.inputs == "" {
		return false
	}
	original, err := os.Lstat(filepath.Join(a.inputs, name))
	return err == nil && (original.IsDir() && file.IsDir() || file.Mode().IsRegular() && hasMetadataOf(file, original))
}

// isInput reports whether a file or folder is an unchanged input. Inputs can be large, so it compares contents only where
// metadata cannot decide: all inputs have the same time, and the unit may have replaced one by another of the same size.
func (r *restartRun) isInput(a area, name string, file fs.FileInfo) (bool, error) {
	if resembles := a.resemblesInput(name, file); !resembles || file.IsDir() {
		return resembles, nil
	}
	if r.inputSizes == nil {
		sizes, err := countSizes(a.inputs)
		if err != nil {
			return false, err
		}
		r.inputSizes = sizes
	}
	if r.inputSizes[file.Size()] == 1 {
		return true, nil
	}
	return isUntouched(filepath.Join(r.paths.writable, a.written, name), file, filepath.Join(a.inputs, name))
}

func countSizes(dir string) (map[int64]int, error) {
	sizes := map[int64]int{}
	return sizes, filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err == nil {
			sizes[info.Size()]++
		}
		return err
	})
}
