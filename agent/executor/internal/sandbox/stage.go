package sandbox

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"idlegrid/agent/peer/durable"
	gridv1 "idlegrid/proto/grid/v1"
)

// The two parts of a sandbox's folder. Only the agent writes to the staged part, which is mounted read-only, so the
// agent never follows a path that a unit has made.
const (
	stagedPart   = "staged"
	writablePart = "writable"
	// inputsPart is the folder in the staged part that units see as InputDir.
	inputsPart = "in"
)

const stagePrefix = "sandbox-"

// copyBudget is how many bytes of a unit's own files are copied. All other files are hard links where possible, which
// cost nothing. Copies are preferred because gzip, bzip2 and xz refuse to replace a file that has several links.
const copyBudget = 64 << 20

// ErrPath is wrapped in the error for inputs whose paths are invalid or collide.
var ErrPath = errors.New("the inputs do not fit together")

// Stage is the agent's side of a sandbox's folder. It makes files of this machine visible in the sandbox.
type Stage struct {
	dir     string
	files   map[string]string // the source of each staged file; empty for a folder
	current []string          // files and folders that Clear removes, in the order of creation
	budget  int64             // what is left of copyBudget
}

// NewStage creates a sandbox's folder in parent.
func NewStage(parent string) (*Stage, error) {
	dir, err := os.MkdirTemp(parent, stagePrefix)
	if err != nil {
		return nil, err
	}
	s := &Stage{dir: dir, files: map[string]string{".": "", inputsPart: ""}}
	if err = errors.Join(os.MkdirAll(s.path(inputsPart), 0o700), os.Mkdir(filepath.Join(dir, writablePart), 0o700)); err == nil {
		err = createProfile(dir)
	}
	if err != nil {
		return nil, errors.Join(err, RemoveTree(dir))
	}
	return s, nil
}

// Dir returns the sandbox's folder.
func (s *Stage) Dir() string { return s.dir }

func (s *Stage) path(name string) string {
	return filepath.Join(s.dir, stagedPart, filepath.FromSlash(name))
}

// AddInputs makes files appear in InputDir.
func (s *Stage) AddInputs(files []*gridv1.ExecutorFile) error {
	for _, f := range files {
		if _, err := filepath.Localize(f.GetPath()); err != nil || f.GetPath() == "." {
			return fmt.Errorf("%w: %q is not a clean relative path on this system", ErrPath, f.GetPath())
		}
		size, err := s.add(path.Join(inputsPart, f.GetPath()), f.GetSource(), f.GetExecutable())
		if errors.Is(err, fs.ErrExist) {
			err = fmt.Errorf("%w: this system cannot tell its name from another", ErrPath)
		}
		if err == nil && size != f.GetSize() {
			err = fmt.Errorf("it has %d bytes, expected %d", size, f.GetSize())
		}
		if err != nil {
			return fmt.Errorf("input %s: %w", f.GetPath(), err)
		}
	}
	return nil
}

// AddPrivate stages a file that units cannot open by name, such as standard input, and returns its name for requests
// to the sandbox. An empty source gives an empty name.
func (s *Stage) AddPrivate(source string) (string, error) {
	if source == "" {
		return "", nil
	}
	name := fmt.Sprint("file-", len(s.files))
	_, err := s.add(name, source, false)
	return name, err
}

func (s *Stage) add(name, source string, executable bool) (size int64, err error) {
	if source, err = filepath.EvalSymlinks(source); err != nil {
		return 0, err
	}
	info, err := os.Stat(source)
	if err != nil {
		return 0, err
	}
	if other, taken := s.files[name]; other == source {
		return info.Size(), nil
	} else if taken {
		return 0, fmt.Errorf("%w: another input has this path", ErrPath)
	}
	if err := s.addFolder(path.Dir(name)); err != nil {
		return 0, err
	}
	s.files[name], s.current = source, append(s.current, name)
	mode := fs.FileMode(0o600)
	if executable {
		mode = 0o700
	}
	// A link shares its owner and mode with the source, which must not change.
	if info.Size() >= s.budget && info.Mode()&0o700 == mode && isOwn(info) && os.Link(source, s.path(name)) == nil {
		return info.Size(), nil
	}
	s.budget -= info.Size()
	return info.Size(), copyFile(s.path(name), source, mode)
}

func (s *Stage) addFolder(name string) error {
	if source, exists := s.files[name]; source != "" {
		return fmt.Errorf("%w: %s is both a file and a folder", ErrPath, path.Base(name))
	} else if exists {
		return nil
	}
	if err := s.addFolder(path.Dir(name)); err != nil {
		return err
	}
	s.files[name], s.current = "", append(s.current, name)
	return os.Mkdir(s.path(name), 0o700)
}

// Keep makes the files added so far stay for all units.
func (s *Stage) Keep() { s.current, s.budget = nil, copyBudget }

// Clear removes the files added since Keep.
func (s *Stage) Clear() error {
	for i := len(s.current) - 1; i >= 0; i-- {
		if err := os.Remove(s.path(s.current[i])); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		delete(s.files, s.current[i])
	}
	s.Keep()
	return nil
}

// Remove deletes the sandbox's folder. The sandbox must have ended.
func (s *Stage) Remove() error { return errors.Join(deleteProfile(s.dir), RemoveTree(s.dir)) }

// RemoveAbandoned deletes the parent folder of a killed process's stages.
func RemoveAbandoned(parent string) error {
	names, err := fs.Glob(os.DirFS(parent), stagePrefix+"*")
	for _, name := range names {
		err = errors.Join(err, deleteProfile(filepath.Join(parent, name)))
	}
	return errors.Join(err, RemoveTree(parent))
}

func copyFile(target, source string, mode fs.FileMode) error {
	in, err := os.Open(source)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(target, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

// RemoveTree is os.RemoveAll for a folder in which a unit may have taken away its own permissions.
func RemoveTree(dir string) error {
	if err := durable.RetryWhileOpen(func() error { return os.RemoveAll(dir) }); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	return errors.Join(unlockFolders(root), os.RemoveAll(dir))
}

// unlockFolders makes all folders below root writable, and closes root.
func unlockFolders(root *os.Root) error {
	defer root.Close()
	entries, err := fs.ReadDir(root.FS(), ".")
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		if err := root.Chmod(e.Name(), 0o700); err != nil {
			return err
		}
		sub, err := root.OpenRoot(e.Name())
		if err != nil {
			return err
		}
		if err := unlockFolders(sub); err != nil {
			return err
		}
	}
	return nil
}
