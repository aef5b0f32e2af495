package results

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"sync"

	"github.com/gofrs/flock"

	"idlegrid/agent/peer/durable"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
)

// The names in a results folder.
const (
	unitsFolder    = "units"
	indexFile      = "units.json"
	combinedFolder = "combined"
	jobFile        = "job.json"
	stdoutFile     = "stdout"
	stderrFile     = "stderr"
	metaFile       = "meta.json"
	outFolder      = "out"
	lockFile       = ".gridctl.lock" // stays when it is not locked
)

// MaxUnits bounds the units of a folder: each is four files, and past this no file system makes anyone happy.
const MaxUnits = 4_000_000

// unitFiles is how many files a unit has at least: its output, errors and times.
const unitFiles = 3

// Fits returns an error if no folder holds the results of so many units, or no combine program could see them: better before
// they are computed.
func Fits(units uint64, combined bool) error {
	switch {
	case units > MaxUnits:
		return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "the job has %d units, a folder holds at most %d", units, MaxUnits), "%s", doMore)
	case combined && units > (maxCombineFiles-1)/unitFiles:
		return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "the job has %d units, a combine program sees the results of at most %d",
			units, (maxCombineFiles-1)/unitFiles), "%s, or leave combine out", doMore)
	}
	return nil
}

const doMore = "let each unit do more of the work"

const (
	filePerm   = 0o666 // less what the user masks
	folderPerm = 0o777
)

// Job says whose results a folder holds.
type Job struct {
	// ID is the job's ID or, for a run without a grid, a digest of all that its outcomes depend on.
	ID    jobs.Digest
	Name  string
	Units uint64
	// Local is whether the units are run here, without a grid.
	Local bool
	// Replace lets Open remove the results of a job that was run here and is not this one, such as this one
	// before it changed. They cost hours maybe, so that is somebody's wish and no default.
	Replace bool
	// Backups saves the files that are replaced, unless they are intact results. If it is nil, nothing reports their folder.
	Backups *undo.Backups
}

// Folder is an open results folder. Its methods may be called from several goroutines.
type Folder struct {
	// System is the GOOS whose rules for file names apply. Open sets it to that of this machine.
	System string

	root       *os.Root
	lock       *flock.Flock
	dir        string
	job        Job
	replaced   bool
	parameters Parameters // nil: none
	rows       *Rows
	flusher    *Flusher

	mu       sync.Mutex    // guards everything below
	combined bool          // whether there may be a combined/
	mayHave  []bool        // by unit: whether there may be a folder with a success
	listed   []jobs.Digest // see listedDigests
}

// Open opens or makes the results folder of a job, for one program at a time. A folder with the results of another job, or of
// more units than the job has, is an error of kind jobs.Exists; see Job.Replace. If the other job has left only failures, Open
// removes them instead.
func Open(dir string, job Job) (*Folder, error) {
	if err := Fits(job.Units, false); err != nil {
		return nil, err
	}
	f, err := lock(dir)
	if err != nil {
		return nil, err
	}
	job.Backups = cmp.Or(job.Backups, &undo.Backups{})
	f.job, f.combined, f.flusher = job, true, &Flusher{}
	if err := f.prepare(); err != nil {
		return nil, errors.Join(err, f.release())
	}
	return f, nil
}

// Holds reports whether dir is a results folder of the job. It creates nothing.
func Holds(dir string, job jobs.Digest) bool { return labelOf(dir).Job == job.String() }

// Free returns an error if a folder cannot be made or written to and, of kind jobs.Exists, if it holds the results of a job:
// it can take those of no new one. A folder that holds only failures is free; they stay until another job opens it.
func Free(dir string) error {
	_, missing := os.Stat(dir)
	f, err := lock(dir)
	if err != nil {
		return err
	}
	old, err := f.readLabel()
	switch {
	case err != nil:
	case old != label{} && f.holdsOnlyFailures():
	case old != label{}:
		err = jobs.WithHint(f.taken(fmt.Sprintf("holds the results of another job, %.64q", old.Name)),
			"choose another folder with -d, or pass --replace to replace them when the new results are complete")
	default:
		err = f.refuseStrangers()
	}
	err = errors.Join(err, f.release())
	if missing != nil {
		err = errors.Join(err, os.Remove(f.dir)) // it was made to see whether that works
	}
	return err
}

// lock makes a folder, opens it, and keeps other programs from it.
func lock(dir string) (*Folder, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("find the results folder: %w", err)
	}
	if err := os.MkdirAll(dir, folderPerm); err != nil { //nolint:gosec // The user's umask decides.
		return nil, fmt.Errorf("make the results folder: %w", err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("open the results folder: %w", err)
	}
	f := &Folder{System: runtime.GOOS, root: root, dir: dir, lock: flock.New(filepath.Join(dir, lockFile), flock.SetPermissions(filePerm))}
	file, err := root.OpenFile(lockFile, os.O_CREATE|os.O_RDWR, filePerm)
	if err == nil {
		err = file.Close()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("write to the results folder: %w", err), root.Close())
	}
	// Some network drives have no locks, which is an error here: there one has to look after that oneself.
	if got, err := f.lock.TryLock(); err == nil && !got {
		return nil, errors.Join(f.taken("is in use by another gridctl"), root.Close())
	}
	return f, nil
}

// release closes a folder that is not for us, and leaves nothing in one that is somebody else's.
func (f *Folder) release() error {
	_, missing := f.root.Lstat(jobFile)
	err := f.lock.Unlock() // Windows removes no file that is open
	if missing != nil {
		err = errors.Join(err, f.root.Remove(lockFile))
	}
	return errors.Join(err, f.root.Close())
}

// prepare makes the folder the job's, and removes what an interrupted run left half-made.
func (f *Folder) prepare() error {
	if err := f.claim(); err != nil {
		return err
	}
	if err := f.root.MkdirAll(unitsFolder, folderPerm); err != nil {
		return fmt.Errorf("make the units' folder: %w", err)
	}
	f.rows, f.mayHave = NewRows(f.job.Units), make([]bool, f.job.Units)
	return errors.Join(f.sweep("."), f.sweep(unitsFolder))
}

// label is the content of job.json.
type label struct {
	Job   string `json:"job"`
	Name  string `json:"name"`
	Units uint64 `json:"units"`
	Local bool   `json:"local"`
}

func (j Job) label() label {
	return label{Job: j.ID.String(), Name: j.Name, Units: j.Units, Local: j.Local}
}

// claim checks that the folder is the job's or nobody's, and writes so into it.
func (f *Folder) claim() error {
	mine := f.job.label()
	old, err := f.readLabel()
	switch {
	case err != nil:
		return err
	case old == mine:
		return nil
	case old.Job == mine.Job && !old.Local && !mine.Local && old.Units != mine.Units: // One of them lacks the reused results.
		return f.taken(fmt.Sprintf("holds %d units of this job, and this command would write %d", old.Units, mine.Units))
	case old.Job == mine.Job && old.Local == mine.Local: // A local job may get more units.
	case old != label{} && f.holdsOnlyFailures():
		if err := f.clear(); err != nil {
			return err
		}
	case old.Local && mine.Local && !f.job.Replace:
		return jobs.WithHint(jobs.Errorf(jobs.Exists, "%s holds the results of a run of %.64q with another program, input or arguments", f.dir, old.Name),
			"choose another folder with -d, or remove the old results with --replace")
	case old.Local && mine.Local:
		if err := f.clear(); err != nil {
			return err
		}
		f.replaced = true
	case old.Local:
		return f.taken(fmt.Sprintf("holds the results of a run of %.64q on this machine, not on a grid", old.Name))
	case old != label{}:
		return f.taken(fmt.Sprintf("holds the results of another job, %.64q", old.Name))
	default:
		if err := f.refuseStrangers(); err != nil {
			return err
		}
	}
	text, err := indentedJSON(jobFile, mine)
	if err != nil {
		return err
	}
	return durable.WriteFile(f.root, jobFile, text, filePerm&^0o022)
}

// readLabel returns the zero label where there is none.
func (f *Folder) readLabel() (label, error) {
	var old label
	text, err := readFile(f.root, jobFile, maxMeta)
	if errors.Is(err, fs.ErrNotExist) {
		return old, nil
	}
	if err != nil {
		return old, fmt.Errorf("read %s: %w", jobFile, err)
	}
	if json.Unmarshal(text, &old) != nil || old.Job == "" {
		return label{}, f.taken("has a " + jobFile + " that is not gridctl's")
	}
	return old, nil
}

// refuseStrangers keeps this package from taking over folders that it did not make.
func (f *Folder) refuseStrangers() error {
	for _, name := range []string{unitsFolder, indexFile, combinedFolder} {
		if _, err := f.root.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
			return f.taken("has a " + name + " that is not gridctl's")
		}
	}
	return nil
}

func (f *Folder) taken(why string) error {
	return jobs.WithHint(jobs.Errorf(jobs.Exists, "%s %s", f.dir, why), "choose another folder with -d")
}

// clear removes all results. The index goes first, so that it never lists a unit that is gone.
func (f *Folder) clear() error {
	for _, name := range []string{indexFile, combinedFolder, unitsFolder} {
		if err := f.discard(name); err != nil {
			return fmt.Errorf("remove the results of the earlier job: %w", err)
		}
	}
	return nil
}

// sweep removes what was left half-made and, if that is wanted, the folders of units that the job does not have any more.
// It records which units have a folder.
func (f *Folder) sweep(folder string) error {
	var unwanted []string
	var firstStale string
	err := f.eachEntry(folder, func(e fs.DirEntry) error {
		if unit, ok := f.unitOf(e.Name()); ok && folder == unitsFolder {
			f.setMayHave(unit, true)
			return nil
		}
		stale := folder == unitsFolder && isNumber(e.Name())
		if stale && !f.job.Replace {
			if firstStale == "" || e.Name() < firstStale {
				firstStale = e.Name()
			}
		} else if stale || durable.IsLeftOver(e.Name()) {
			unwanted = append(unwanted, e.Name())
		}
		return nil
	})
	if err != nil {
		return err
	}
	if firstStale != "" {
		return jobs.WithHint(jobs.Errorf(jobs.Exists, "%s has results of unit %s, and the job has only %d units", f.dir, firstStale, f.job.Units),
			"choose another folder with -d, or remove the old results with --replace")
	}
	for _, name := range unwanted {
		if err := f.discard(path.Join(folder, name)); err != nil {
			return fmt.Errorf("remove the files of an earlier run: %w", err)
		}
	}
	return nil
}

// eachEntry visits the entries of a folder in no particular order, without holding all of them in memory.
func (f *Folder) eachEntry(folder string, visit func(fs.DirEntry) error) error {
	dir, err := f.root.Open(folder)
	if err != nil {
		return fmt.Errorf("list the results: %w", err)
	}
	defer dir.Close() // It is only read.
	for {
		entries, err := dir.ReadDir(1024)
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("list the results: %w", err)
		}
		for _, e := range entries {
			if err := visit(e); err != nil {
				return err
			}
		}
	}
}

// Replaced reports whether Open removed the results of the job as it was before it changed. Failures alone do not count.
func (f *Folder) Replaced() bool { return f.replaced }

// Dir returns the folder's absolute path.
func (f *Folder) Dir() string { return f.dir }

// Backups returns those of the Job, or new ones if it has none.
func (f *Folder) Backups() *undo.Backups { return f.job.Backups }

// Close releases the folder. It writes nothing: see Save.
func (f *Folder) Close() error { return errors.Join(f.lock.Unlock(), f.root.Close()) }
