// Package pythonenv chooses a script's packages from the Python environment in which the user would run it. The rules are those of the
// Python executor, whose code runs in that environment. The script itself does not run.
package pythonenv

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/notice"
)

// RequirementsFile is the name of the file with a choice's pins.
const RequirementsFile = "requirements.txt"

// Environment is an installation of Python.
type Environment struct {
	Dir         string
	interpreter string
	command     string // empty if the job does not call the interpreter itself
}

// Active returns the venv or conda environment whose interpreter a command such as python3 starts, or nil. On Windows any installation
// counts, because none comes with the system.
func Active(command string) *Environment {
	isWindows, name := runtime.GOOS == "windows", command
	if isWindows && command == "python3" { // Environments have only python.exe, and the grid's Windows PCs use that too.
		name = "python"
	}
	interpreter, err := exec.LookPath(name)
	if err != nil {
		return nil
	}
	dir := DirOf(interpreter)
	if dir == "" && isWindows {
		dir = filepath.Dir(interpreter)
	} else if dir == "" {
		return nil
	}
	return &Environment{dir, interpreter, command}
}

// Providing returns the environment that has a program, such as papermill, beside its interpreter. It returns nil if there is none.
func Providing(program string) *Environment {
	folder := filepath.Dir(program)
	dir, places := DirOf(program), []string{folder}
	if runtime.GOOS == "windows" && strings.EqualFold(filepath.Base(folder), "Scripts") {
		dir = filepath.Dir(folder)
		places = append(places, dir) // Only a venv has its interpreter in Scripts.
	}
	for _, place := range places {
		if interpreter, err := exec.LookPath(filepath.Join(place, "python")); err == nil && dir != "" {
			return &Environment{Dir: dir, interpreter: interpreter}
		}
	}
	return nil
}

// DirOf returns the folder of the venv or conda environment that has an interpreter, or "".
func DirOf(interpreter string) string {
	for _, dir := range []string{filepath.Dir(interpreter), filepath.Dir(filepath.Dir(interpreter))} {
		for _, marker := range []string{"pyvenv.cfg", "conda-meta"} {
			if _, err := os.Stat(filepath.Join(dir, marker)); err == nil {
				return dir
			}
		}
	}
	return ""
}

// Sources lists the Python code of a job. Paths are relative to Dir.
type Sources struct {
	Dir     string   `json:"-"`     // empty means the current folder
	Start   string   `json:"start"` // the subfolder in which the commands start, or ""
	Scripts []string `json:"scripts,omitempty"`
	Imports []string `json:"imports,omitempty"` // the files of the local modules that are sent
	Modules []string `json:"modules,omitempty"` // after -m
	Code    []string `json:"code,omitempty"`    // after -c
	Inputs  []string `json:"inputs,omitempty"`  // all files that every unit gets
	// Programs are the names of the environment's programs that the job calls.
	Programs  []string `json:"programs,omitempty"`
	Notebooks []string `json:"notebooks,omitempty"`
}

// Choice is a set of packages that the PCs can install.
type Choice struct {
	Python string   `json:"python"` // a minor version, such as 3.12
	Pins   []string `json:"pins"`   // pip requirements that conda-forge meets
	Wheels []Wheel  `json:"wheels"` // the packages from the user's disk
	// Unpinned has the installed versions of the dependencies that the solver chooses.
	Unpinned map[string]string `json:"unpinned"`
	// Programs are those of Sources.Programs that the packages provide.
	Programs []string `json:"programs"`
}

// Wheel is a copy of an installed package.
type Wheel struct {
	Name    string           `json:"name"`
	Project string           `json:"project"`
	Files   map[string]int64 `json:"files"` // the sizes of its modules and data files
	// Editable is set if the files come from a working folder, which may also hold data that is not part of the package.
	Editable bool `json:"editable"`
	data     []byte
	archive  *zip.Reader // of data
}

// Open opens one of Files.
func (w Wheel) Open(name string) (fs.File, error) { return w.archive.Open(name) }

// Load sets the contents of the wheel's file.
func (w *Wheel) Load(data []byte) (err error) {
	w.data = data
	w.archive, err = zip.NewReader(bytes.NewReader(data), int64(len(data)))
	return err
}

// Options configure Choose.
type Options struct {
	Platform  string
	Notify    func(notice.Notice)
	SolverLog func(notice.Notice) // optional
}

// Choose returns the packages that some code needs. It returns nil if the job uses nothing of the environment, or the user has no Python.
func (e *Environment) Choose(ctx context.Context, sources Sources, o Options) (*Choice, error) {
	if len(sources.Scripts)+len(sources.Modules)+len(sources.Code)+len(sources.Programs) == 0 {
		o.Notify(notice.Unknown.Newf("the command names no .py file by its path from the current folder, so its imports are unknown"))
	}
	needsNothing := func(c *Choice) bool { return !c.HasFiles() && e.command == "" }
	choice, notes, err := e.discover(ctx, sources, func(c *Choice) (*refusal, error) {
		if needsNothing(c) {
			return nil, nil
		}
		return c.resolve(ctx, o)
	})
	if err != nil || choice == nil {
		return nil, err
	}
	for _, n := range notes {
		o.Notify(n)
	}
	if needsNothing(choice) {
		return nil, nil
	}
	return choice, nil
}

// CondaPackages returns the value for the key packages of a job.yaml.
func (c *Choice) CondaPackages() []string { return []string{"python=" + c.Python} }

// resolve solves the conda packages. The job finds the solution in the cache.
func (c *Choice) resolve(ctx context.Context, o Options) (*refusal, error) {
	request := environment.Request{Packages: c.CondaPackages(), Pip: c.Pins, Platforms: []string{o.Platform}}
	sets, err := environment.Resolve(ctx, request, environment.Options{CacheAttempts: true, Notify: o.SolverLog})
	if unsolved, ok := errors.AsType[*environment.SolveError](err); ok {
		name, _, _ := strings.Cut(unsolved.Spec, "==")
		return &refusal{name, unsolved.Message}, nil
	} else if err != nil {
		return nil, err
	}
	if names := sets[0].Namesakes; len(names) > 0 {
		return &refusal{names[0], "the conda package for " + names[0] + " is other software"}, nil
	}
	return nil, nil
}

// HasFiles reports whether the job needs more than Python itself.
func (c *Choice) HasFiles() bool { return len(c.Pins)+len(c.Wheels) > 0 }

// Write stores RequirementsFile and the wheels in a folder. It creates the folder only if there are any.
func (c *Choice) Write(dir string, backups *undo.Backups) error {
	files := map[string][]byte{}
	if len(c.Pins) > 0 {
		files[RequirementsFile] = []byte(strings.Join(c.Pins, "\n") + "\n")
	}
	for _, w := range c.Wheels {
		files[w.Name] = w.data
	}
	for name, data := range files {
		if err := os.MkdirAll(dir, 0o777); err != nil { //nolint:gosec // The user's umask applies.
			return err
		}
		if err := backups.WriteFile(filepath.Join(dir, name), data); err != nil {
			return err
		}
	}
	return nil
}
