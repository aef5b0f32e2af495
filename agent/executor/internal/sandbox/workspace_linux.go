package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"idlegrid/agent/executor/internal/outputs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// changesDir holds the files that a unit has created or changed in its working directory.
	changesDir = writableDir + "/changes"
	// overlayStateDir is for the kernel's own use.
	overlayStateDir = writableDir + "/overlay"
)

// workspace manages the folders that units write to. The working directory is an overlay on the inputs, so its cost does
// not depend on their size or number. A mount that a unit has left untouched serves the next unit too.
type workspace struct {
	changes, out, temp, home, sharedMemory, checkpoint folder

	dir     string // where units see the working directory
	start   string // the subfolder in which they start, or ""
	mounted bool
	copies  bool // the scratch file system cannot hold an overlay, so each unit gets copies of the inputs
}

func openWorkspace(setup *gridv1.ExecutorSandbox) (*workspace, error) {
	// Without extended attributes, as on tmpfs before Linux 6.6, an overlay mounts but cannot remove an input's folder.
	w := &workspace{copies: unix.Setxattr(writableDir, "user.idlegrid", []byte{1}, 0) != nil}
	w.dir, w.start = cmp.Or(setup.GetAbsolutePath(), WorkDir), setup.GetStartFolder()
	w.temp.kept, w.sharedMemory.kept = firstBelow(TempDir, w.dir), firstBelow(sharedMemoryDir, w.dir)
	if err := makeFolder(changesDir); err != nil {
		return nil, err
	}
	return w, errors.Join(w.changes.open(changesDir), w.out.open(OutputDir), w.temp.open(TempDir), w.home.open(HomeDir),
		w.sharedMemory.open(sharedMemoryDir), w.checkpoint.open(CheckpointDir))
}

func (w *workspace) startDir() string { return filepath.Join(w.dir, w.start) }

// mount provides the working directory, unless it is mounted already.
func (w *workspace) mount() error {
	if w.mounted {
		return nil
	}
	w.mounted = true
	return unconfined(func() error {
		if !w.copies {
			if err := makeFolder(overlayStateDir); err != nil {
				return err
			}
			// Without "volatile", unmounting would sync the whole disk.
			const options = "userxattr,volatile,lowerdir=" + InputDir + ",upperdir=" + changesDir + ",workdir=" + overlayStateDir
			if unix.Mount("overlay", w.dir, "overlay", unix.MS_NOSUID|unix.MS_NODEV, options) == nil {
				return os.NewSyscallError("write to the working directory", unix.Access(w.dir, unix.W_OK))
			}
			w.copies = true
		}
		if err := copyInputs(changesDir, InputDir); err != nil {
			return fmt.Errorf("copy the inputs: %w", err)
		}
		return bind(changesDir, w.dir, writable)
	})
}

// unmount discards the working directory.
func (w *workspace) unmount() error {
	if !w.mounted {
		return nil
	}
	w.mounted = false
	if err := unconfined(func() error { return unix.Unmount(w.dir, unix.MNT_DETACH) }); err != nil {
		return fmt.Errorf("unmount the working directory: %w", err)
	}
	return errors.Join(emptyOverlayState(), w.changes.empty())
}

// emptyOverlayState deletes what the kernel has left in overlayStateDir. Naming the usual entries saves searching for them.
func emptyOverlayState() error {
	const work = overlayStateDir + "/work"
	if unix.Unlink(work+"/incompat/volatile/dirty") == nil && unix.Rmdir(work+"/incompat/volatile") == nil &&
		unix.Rmdir(work+"/incompat") == nil && unix.Rmdir(work) == nil {
		return nil
	}
	return os.RemoveAll(overlayStateDir)
}

// reset deletes all files of a unit except its checkpoint.
func (w *workspace) reset() error {
	if w.copies || !w.changes.untouched() {
		if err := w.unmount(); err != nil {
			return err
		}
	}
	return errors.Join(w.out.empty(), w.temp.empty(), w.home.empty(), w.sharedMemory.empty())
}

// collect finds the unit's result files.
func (w *workspace) collect(r *results) error {
	if w.copies || !w.changes.untouched() || !w.out.untouched() {
		if err := cmp.Or(r.collect(changesDir, InputDir, ""), r.collect(OutputDir, "", w.start), r.findEffects(changesDir, InputDir, ".", w.copies)); err != nil {
			return err
		}
	}
	if !w.home.untouched() {
		r.findStrays(HomeDir, "~", outputs.IsSettings)
	}
	if r.selection.IsEmpty() && !w.temp.untouched() {
		r.findStrays(TempDir, TempDir, func(entry string) bool { return entry == w.temp.kept || outputs.IsScratch(entry) })
	}
	return nil
}

// hidesLowerLayer reports whether a folder in an overlay's upper layer was deleted and made again.
func hidesLowerLayer(dir string) bool {
	var value [1]byte
	n, err := unix.Lgetxattr(dir, "user.overlay.opaque", value[:])
	return err == nil && n == 1 && value[0] == 'y'
}

// folder is a folder that stays open, so that it is cheap to check after every unit.
type folder struct {
	*os.File
	kept string // an entry that belongs to the sandbox, or ""
}

func (f *folder) open(path string) (err error) {
	f.File, err = os.Open(path)
	return err
}

// untouched reports whether the folder is certainly empty and has its original permissions.
func (f folder) untouched() bool {
	if info, err := f.Stat(); err != nil || info.Mode().Perm() != folderMode {
		return false
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return false
	}
	_, err := f.Readdirnames(1)
	return errors.Is(err, io.EOF)
}

func (f folder) empty() error {
	if f.untouched() {
		return nil
	}
	entries, err := os.ReadDir(f.Name())
	if err != nil {
		return err
	}
	for _, e := range slices.DeleteFunc(entries, func(e os.DirEntry) bool { return e.Name() == f.kept }) {
		if err := os.RemoveAll(filepath.Join(f.Name(), e.Name())); err != nil {
			return err
		}
	}
	return f.Chmod(folderMode)
}

// spent reports whether System V shared memory, semaphores or message queues exist. They outlive their processes.
//
//nolint:gosec // the system calls take pointers
func (*workspace) spent() bool {
	// The commands SHM_INFO, SEM_INFO and MSG_INFO, and where each puts its count: see shmctl(2), semctl(2) and msgctl(2).
	const shmInfo, semInfo, msgInfo = 14, 19, 12
	const usedIDs, semusz, msgpool = 0, 7, 0
	var shm, sem, msg [16]int32
	// The calls fail only on a kernel without System V IPC, where the counts stay zero.
	_, _, _ = unix.RawSyscall(unix.SYS_SHMCTL, 0, shmInfo, uintptr(unsafe.Pointer(&shm)))
	_, _, _ = unix.RawSyscall6(unix.SYS_SEMCTL, 0, 0, semInfo, uintptr(unsafe.Pointer(&sem)), 0, 0)
	_, _, _ = unix.RawSyscall(unix.SYS_MSGCTL, 0, msgInfo, uintptr(unsafe.Pointer(&msg)))
	return shm[usedIDs]+sem[semusz]+msg[msgpool] > 0
}
