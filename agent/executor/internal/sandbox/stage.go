package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"idlegrid/agent/executor/internal/integrity"
	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

// The two parts of a sandbox's folder. Only the agent writes to the staged part, which is mounted read-only, so the
// agent never follows a path that a unit has made.
const (
	stagedPart   = "staged"
	writablePart = "w" // short; see stageNameLength
	// inputsPart is the folder in the staged part that units see as InputDir.
	inputsPart = "in"
)

// copyBudget is how many bytes of a unit's own files are copied. All other files are hard links where possible, which
// cost nothing. Copies are preferred because gzip, bzip2 and xz refuse to replace a file that has several links.
const copyBudget = 64 << 20

// ErrPath is wrapped in the error for inputs whose paths are invalid or collide.
var ErrPath = errors.New("the inputs do not fit together")

// Source is a file of this machine that is to be staged.
type Source struct {
	Path   string
	Digest jobs.Digest // zero: the file is not verified
	Extent *Extent     // nil: the whole file
}

// Extent is executor.Extent.
type Extent struct {
	Offset, Size int64
	CRC32C       uint32
}

// Input is a file that units see in InputDir.
type Input struct {
	Source
	Name       string // slash-separated, relative to InputDir
	Size       int64
	Executable bool
	// PrefersCopy lets a file of all units use the copyBudget.
	PrefersCopy bool
}

// Stage is the agent's side of a sandbox's folder. It makes files of this machine visible in the sandbox.
type Stage struct {
	dir     string
	files   map[string]origin // of each staged file; zero for a folder
	current []string          // files and folders that Clear removes, in the order of creation
	budget  int64             // what is left of copyBudget
	source  sourceFile

	hasSharedFiles bool // Keep has been called, so further files belong to one unit.

	verifier *integrity.Verifier
	// The staged files that have digests: those that stay for all units, and those that Clear removes.
	shared, own integrity.Set
}

// origin is where the bytes of a staged file come from.
type origin struct {
	path   string
	offset int64
}

// NewStage creates a sandbox's folder in parent.
func NewStage(parent string, verifier *integrity.Verifier) (*Stage, error) {
	dir, err := makeRandomFolder(parent, "", stageNameLength)
	if err != nil {
		return nil, err
	}
	s := &Stage{dir: dir, files: map[string]origin{".": {}, inputsPart: {}}, budget: copyBudget, verifier: verifier}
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

// AddInput makes a file appear in InputDir.
func (s *Stage) AddInput(in Input) error {
	if _, err := filepath.Localize(in.Name); err != nil || in.Name == "." {
		return fmt.Errorf("%w: %q is not a clean relative path on this system", ErrPath, in.Name)
	}
	label := "input " + in.Name
	size, err := s.add(path.Join(inputsPart, in.Name), label, in)
	if errors.Is(err, fs.ErrExist) {
		err = fmt.Errorf("%w: this system cannot tell its name from another", ErrPath)
	}
	if err == nil && size != in.Size {
		err = fmt.Errorf("it has %d bytes, expected %d", size, in.Size)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", label, err)
	}
	return nil
}

// AddPrivate stages a file that units cannot open by name, such as standard input, and returns its name for requests
// to the sandbox. An empty source gives an empty name. label describes the file in the errors of Verify.
func (s *Stage) AddPrivate(label string, source Source) (string, error) {
	if source.Path == "" {
		return "", nil
	}
	name := fmt.Sprint("file-", len(s.files))
	_, err := s.add(name, label, Input{Source: source})
	return name, err
}

func (s *Stage) add(name, label string, in Input) (size int64, err error) {
	if err := s.source.use(in.Path); err != nil {
		return 0, err
	}
	extent := cmp.Or(in.Extent, &Extent{Size: s.source.info.Size()})
	from := origin{s.source.path, extent.Offset}
	if other, taken := s.files[name]; other == from {
		return extent.Size, nil
	} else if taken {
		return 0, fmt.Errorf("%w: another input has this path", ErrPath)
	}
	if err := s.addFolder(path.Dir(name)); err != nil {
		return 0, err
	}
	target := s.path(name)
	file, err := s.linkOrCopy(target, in, *extent)
	s.record(name, from, err)
	if err == nil && in.Digest != (jobs.Digest{}) {
		file.Expect(extent.CRC32C)
		s.own.Members = append(s.own.Members, integrity.Member{File: file, Name: label, Path: target, Size: extent.Size})
	}
	return extent.Size, err
}

// linkOrCopy creates target from s.source, and returns the state by which it is verified. Either way, target has the modification
// time of its source. Setting another time on a link would change the source, which may be a user's own file.
func (s *Stage) linkOrCopy(target string, in Input, extent Extent) (*integrity.File, error) {
	info, mode := s.source.info, fs.FileMode(0o600)
	if in.Executable {
		mode = 0o700
	}
	usesBudget := in.PrefersCopy || s.hasSharedFiles
	// A link shares its owner and mode with the source, which must not change.
	if extent.Size == info.Size() && (!usesBudget || info.Size() > s.budget) && info.Mode()&0o700 == mode && isOwn(info) {
		original := s.verifier.Original(s.source.path, in.Digest)
		if original.ChangeLinks(func() error { return os.Link(s.source.path, target) }) == nil {
			return original, nil
		}
	}
	if usesBudget {
		s.budget -= extent.Size
	}
	if err := s.source.copyTo(target, extent, mode); err != nil {
		return nil, err
	}
	return s.verifier.Copy(in.Digest), copyTime(target, info)
}

// CloseSource closes the file from which the last one was staged. Windows could not delete it otherwise.
func (s *Stage) CloseSource() { s.source.close() }

func (s *Stage) addFolder(name string) error {
	if from, exists := s.files[name]; from.path != "" {
		return fmt.Errorf("%w: %s is both a file and a folder", ErrPath, path.Base(name))
	} else if exists {
		return nil
	}
	if err := s.addFolder(path.Dir(name)); err != nil {
		return err
	}
	err := os.Mkdir(s.path(name), 0o700)
	s.record(name, origin{}, err)
	return err
}

// record has Clear remove a file or folder, even if its creation failed halfway. A name that already existed belongs to another
// input, which differs only by case.
func (s *Stage) record(name string, from origin, created error) {
	if !errors.Is(created, fs.ErrExist) {
		s.files[name], s.current = from, append(s.current, name)
	}
}

// Keep makes the files added so far stay for all units.
func (s *Stage) Keep() {
	s.CloseSource()
	s.shared.Members = append(s.shared.Members, s.own.Members...)
	s.current, s.budget, s.own, s.hasSharedFiles = nil, copyBudget, integrity.Set{}, true
}

// Verify checks the staged files after a unit has used them, as integrity.Set.Check does. The staged files matter, not their
// sources: a link keeps a damaged file even after its source has been replaced.
func (s *Stage) Verify(ctx context.Context, ran time.Duration, thorough bool) error {
	if err := s.shared.Check(ctx, ran, thorough); err != nil {
		return err
	}
	return s.own.Check(ctx, ran, thorough)
}

// Clear removes the files added since Keep.
func (s *Stage) Clear() error {
	s.CloseSource()
	removed := make(map[string]bool, len(s.own.Members))
	for _, m := range s.own.Members {
		removed[m.Path] = true
	}
	if err := removeMembers(&s.own); err != nil {
		return err
	}
	for _, name := range slices.Backward(s.current) {
		if path := s.path(name); !removed[path] {
			if err := removeIfPresent(path); err != nil {
				return err
			}
		}
		delete(s.files, name)
	}
	s.Keep()
	return nil
}

// Remove deletes the sandbox's folder. The sandbox must have ended.
func (s *Stage) Remove() error {
	s.CloseSource()
	return errors.Join(removeMembers(&s.own), removeMembers(&s.shared), deleteProfile(s.dir), RemoveTree(s.dir))
}

// removeMembers deletes the files of a set, in a way that does not make other links to them look changed.
func removeMembers(set *integrity.Set) (err error) {
	for _, m := range set.Members {
		err = errors.Join(err, m.ChangeLinks(func() error { return removeIfPresent(m.Path) }))
	}
	set.Members = nil
	return err
}

func removeIfPresent(path string) error {
	return durable.IgnoreMissing(durable.RetryWhileOpen(func() error { return os.Remove(path) }))
}

// RemoveAbandoned deletes the parent folder of a killed process's stages.
func RemoveAbandoned(parent string) error {
	names, err := fs.Glob(os.DirFS(parent), "*/"+stagedPart)
	for _, name := range names {
		err = errors.Join(err, deleteProfile(filepath.Join(parent, path.Dir(name))))
	}
	return errors.Join(err, RemoveTree(parent))
}

// copyTime gives a copy the modification time of its original. Otherwise the order of copying would decide which input is newer,
// and programs compare these times, for example of a file and its index.
func copyTime(target string, original fs.FileInfo) error {
	return os.Chtimes(target, time.Time{}, original.ModTime())
}

// copyInputs copies a folder of staged inputs with their modification times.
func copyInputs(target, source string) error {
	inputs := os.DirFS(source)
	if err := os.CopyFS(target, inputs); err != nil {
		return err
	}
	return fs.WalkDir(inputs, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		return copyTime(filepath.Join(target, filepath.FromSlash(name)), info)
	})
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
