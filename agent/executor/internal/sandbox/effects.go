package sandbox

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// findEffects records the inputs that a unit has deleted below a folder of its working directory, and the empty folders that it
// has made there. A complete folder shows all that the unit sees. Otherwise it is the upper layer of an overlay, and has only
// the changes.
func (r *results) findEffects(dir, inputs, name string, complete bool) error {
	entries, err := os.ReadDir(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	original := filepath.Join(inputs, name)
	info, err := os.Lstat(original)
	isInput := err == nil && info.IsDir()
	if len(entries) == 0 && !isInput && r.selection.Selects(name) {
		r.effects.EmptyFolders = append(r.effects.EmptyFolders, name)
	}
	if complete = complete || hidesLowerLayer(filepath.Join(dir, name)); complete && isInput {
		if err := r.addMissing(original, name, entries); err != nil {
			return err
		}
	}
	for _, e := range entries {
		switch inner := path.Join(name, e.Name()); {
		case e.Type()&fs.ModeCharDevice != 0: // A unit cannot make a device, so this is the overlay's mark of a deletion.
			r.effects.Deleted = append(r.effects.Deleted, inner)
		case e.IsDir() && e.Name() != "__pycache__":
			if err := r.findEffects(dir, inputs, inner, complete); err != nil {
				return err
			}
		}
	}
	return nil
}

// addMissing records the entries of a folder of inputs that are not among the remaining ones, which are sorted.
func (r *results) addMissing(original, name string, remaining []fs.DirEntry) error {
	inputs, err := os.ReadDir(original)
	for _, in := range inputs {
		if _, remains := slices.BinarySearchFunc(remaining, in.Name(), compareName); !remains {
			r.effects.Deleted = append(r.effects.Deleted, path.Join(name, in.Name()))
		}
	}
	return err
}

func compareName(e fs.DirEntry, name string) int { return strings.Compare(e.Name(), name) }

func isExecutable(info fs.FileInfo) bool { return info.Mode()&0o100 != 0 }
