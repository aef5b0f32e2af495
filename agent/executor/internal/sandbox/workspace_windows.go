package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"

	"idlegrid/agent/executor/internal/outputs"
)

// workspace manages the folders that units write to. The server touches them only while no process of a unit is alive.
type workspace struct {
	work, temp, home, checkpoint folder

	inputs        string // the staged originals, which units cannot open
	containerTemp string
}

func newWorkspace(dir string) *workspace {
	writable := func(name string) folder { return folder(filepath.Join(dir, writablePart, name)) }
	return &workspace{
		work: writable("work"), temp: folder(tempFolder(dir)), home: writable("home"), checkpoint: writable("checkpoint"),
		inputs: filepath.Join(dir, stagedPart, inputsPart), containerTemp: containerTempFolder(dir),
	}
}

// mount fills the empty working directory.
func (w *workspace) mount() error {
	if err := copyInputs(string(w.work), w.inputs); err != nil {
		return fmt.Errorf("copy the inputs: %w", err)
	}
	return os.MkdirAll(w.containerTemp, 0o700)
}

// unmount has nothing to do, because no working directory serves two units.
func (*workspace) unmount() error { return nil }

// spent is always false, because Windows frees shared memory and semaphores with their processes.
func (*workspace) spent() bool { return false }

// reset deletes all files of a unit except its checkpoint.
func (w *workspace) reset() error { return errors.Join(w.work.empty(), w.temp.empty(), w.home.empty()) }

// checkFolders refuses folders that a unit has deleted or turned into junctions, which could lead to the agent's files.
func (w *workspace) checkFolders() error {
	for _, f := range []folder{w.work, w.checkpoint} {
		if !f.isIntact() {
			return fmt.Errorf("deleted or replaced its %s folder", filepath.Base(string(f)))
		}
	}
	return nil
}

// collect finds the unit's result files.
func (w *workspace) collect(r *results) error {
	if err := w.checkFolders(); err != nil {
		return err
	}
	if err := cmp.Or(r.collect(string(w.work), w.inputs, ""), r.findEffects(string(w.work), w.inputs, ".", true)); err != nil {
		return err
	}
	if w.home.isIntact() {
		r.findStrays(string(w.home), "%USERPROFILE%", outputs.IsSettings)
	}
	if r.selection.IsEmpty() && w.temp.isIntact() {
		r.findStrays(string(w.temp), "%TEMP%", outputs.IsScratch)
	}
	return nil
}

// errDiskFull is the system's error for a full disk.
const errDiskFull = windows.ERROR_DISK_FULL

// diskSpace returns the free bytes and the size of the disk with the units' files.
func (w *workspace) diskSpace() (free, total uint64, err error) {
	err = windows.GetDiskFreeSpaceEx(windows.StringToUTF16Ptr(w.inputs), &free, &total, nil)
	return free, total, err
}

// unlinkedBytes is zero, because temporary files on Windows keep their names while they are open.
func unlinkedBytes() int64 { return 0 }

func diskUsage(info fs.FileInfo) int64 { return info.Size() }

type folder string

// isIntact reports whether the folder exists and is not a junction, which could lead anywhere.
func (f folder) isIntact() bool {
	info, err := os.Lstat(string(f))
	return err == nil && info.Mode().Type() == fs.ModeDir
}

func (f folder) empty() error {
	if err := RemoveTree(string(f)); err != nil {
		return err
	}
	return os.Mkdir(string(f), 0o700)
}
