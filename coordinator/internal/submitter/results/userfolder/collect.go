// Package userfolder copies the files of a job's units from its results folder into one of the user's folders, as --collect does.
// The PCs choose the files' names and contents. It therefore withholds a file that clashes with another (files.go), could run as code
// (protected.go) or would damage a database (database.go). It also finds the stale files of earlier jobs (stale.go).
package userfolder

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// Options configures Collect.
type Options struct {
	// Replace overwrites files with other content, and removes stale ones. It implies Trusted.
	Replace bool
	// Trusted delivers new Python modules, although they could hide others.
	Trusted bool
	// Start is the subfolder of the target in which the units have started, or "". The rules for the target's top apply to it too.
	Start string
	// Except lists paths that are neither collected nor treated as stale.
	Except []string
	// Written remembers which files were collected from this results folder into this target.
	Written provenance.Store
	// Temporary is set if no later Collect uses this results folder. Written then remembers only the folders; see provenance.Deliveries.
	Temporary bool
	// Marks identify the job in the record of the folders that it creates. Two jobs that share a mark count as the same.
	Marks []string
	// Folders are those that gridctl has added to the units, without their files. A unit may skip its work if its folder exists, so Replace
	// keeps the stale files of such a folder if it gets no new one.
	Folders []string
	// Table is the file of a table that no result may overwrite. It is optional.
	Table string
	// IsInput reports whether a file in the target is an input of the job, and therefore not stale. If that is not certain, the
	// file stays and is reported. It is optional.
	IsInput func(path string, content jobs.Digest) (isInput, certain bool)
	// Replace keeps an input that the user has changed. A file that is older than Submitted counts as an earlier result instead.
	Submitted time.Time
	// Protection limits Replace.
	Protection results.Protection
	// MayUpdate reports whether a unit's file may overwrite the one with this content even without Replace. It is optional.
	MayUpdate func(unit uint64, path string, content jobs.Digest) bool
	// Outputs receives the delivered files by their paths, until it has provenance.MaxRecordedOutputs. WriterOf returns their
	// Writer. Both are optional.
	Outputs  map[string]provenance.Output
	WriterOf func(unit uint64) string
	// Flush receives the delivered files, as flush.Method.Files takes them. That includes the files that the target
	// already had, because an interrupted Collect may have written them. It is optional.
	Flush func(target *os.Root, names []string) error
}

// Withheld is a result file that Collect did not deliver.
type Withheld struct {
	Path        string // in the target, with slashes; untrusted
	Reason      string // a clause for the user
	Replaceable bool   // Options.Replace without a Protection would deliver it
}

// NewModule is the Reason for a file that overwrites nothing, but is withheld without Options.Replace.
const NewModule = "it is a new Python module, which your scripts or tests could import without naming it"

// Collected is the result of Collect. Its lists are sorted by path.
type Collected struct {
	Files    int // paths at which the target now has the result, whether or not it had to be written
	Withheld []Withheld
	Removed  int      // stale files
	Stale    []string // files of an earlier Collect that are still in the target, and that this one did not deliver

	Undeleted []string // files and folders that units deleted, and that are still in the target; untrusted
	Unlisted  int      // deletions, empty folders and executable bits for which a unit's report had no room
}

// Clashes describes the files that only Options.Replace keeps from their places, or returns "". The user must read a new module first.
func (c Collected) Clashes() string {
	clashes := slices.DeleteFunc(slices.Clone(c.Withheld), func(w Withheld) bool { return !w.Replaceable })
	if len(clashes) == 0 || slices.ContainsFunc(clashes, func(w Withheld) bool { return w.Reason == NewModule }) {
		return ""
	}
	return fmt.Sprintf("%s would overwrite other contents, such as %.200q", program.Count(len(clashes), "result file"), clashes[0].Path)
}

// Collect copies the files of all accepted units into one folder. It delivers every file that it can, and lists the others.
// An error means that this machine failed; the result then describes the work done until that point.
//
// A file is stale if an earlier Collect from the same results folder wrote it and the current results lack it. Replace removes
// stale files unless the user has changed them, or they had overwritten one of the user's files; see also Folders.
func Collect(f *results.Folder, dir string, o Options) (Collected, error) {
	files, err := listFiles(f, o.Except)
	if err != nil {
		return Collected{}, err
	}
	target, err := openTarget(dir, f, files, o.Table)
	if err != nil {
		return Collected{}, fmt.Errorf("collect the results: %w", err)
	}
	defer target.root.Close() // Each file is closed after it is written.
	c := &collection{from: f, target: target, options: o, files: files, importRoots: map[string]bool{".": true, o.Start: true}}
	c.loadEarlier()
	// Stale files go first, because one may be in the way of a new file or folder.
	if err = c.handleStale(); err == nil {
		err = c.deliverAll()
	}
	if err == nil {
		err = c.applyEffects()
	}
	if err == nil && o.Flush != nil {
		err = o.Flush(target.root, c.unflushed)
	}
	if err != nil {
		err = fmt.Errorf("collect the results into %s: %w", dir, err)
	}
	slices.Sort(c.result.Stale)
	slices.SortFunc(c.result.Withheld, func(a, b Withheld) int { return strings.Compare(a.Path, b.Path) })
	// The files that were written before a failure are recorded too.
	if err = errors.Join(err, o.Written.RecordDeliveries(target.root, target.effects, o.Marks)); !o.Temporary {
		err = errors.Join(err, o.Written.RecordCollected(f.Dir(), target.dir, c.written))
	}
	return c.result, err
}

// collection is the state of one call of Collect.
type collection struct {
	from    *results.Folder
	target  *target
	options Options
	files   fileList
	earlier []earlierFile // sorted by key
	result  Collected

	unflushed   []string        // for Options.Flush
	importRoots map[string]bool // see isImportRoot
}

func (c *collection) deliverAll() error {
	for _, versions := range c.files.byKey() {
		file := &versions[0]
		reason, replaceable, err := c.deliver(file, versions[1:])
		if errors.Is(err, syscall.EIO) {
			return fmt.Errorf("%.200q: %w; if the disk has damaged this file, delete it", file.Path, err)
		} else if err != nil {
			return fmt.Errorf("%.200q: %w", file.Path, err)
		}
		if reason == "" {
			if !file.isTrace {
				c.result.Files, c.unflushed = c.result.Files+1, append(c.unflushed, file.Path)
			}
			continue
		}
		file.withheld = true
		c.result.Withheld = append(c.result.Withheld, Withheld{Path: file.Path, Reason: reason, Replaceable: replaceable})
		if err := c.reportIfEarlier(file.key); err != nil {
			return err
		}
	}
	return nil
}

func (c *collection) addOutput(file *unitFile, content jobs.Digest) {
	if outputs := c.options.Outputs; outputs != nil && len(outputs) < provenance.MaxRecordedOutputs {
		output := provenance.Output{Content: content}
		if c.options.WriterOf != nil {
			output.Writer = c.options.WriterOf(file.Unit)
		}
		outputs[file.Path] = output
	}
}

// deliver writes a file unless the target has it already, or returns the reason to withhold it. others are the other units'
// files at the same path.
func (c *collection) deliver(file *unitFile, others []unitFile) (reason string, replaceable bool, err error) {
	if reason := c.target.protection(file.Path); reason != "" {
		return reason, false, nil
	}
	if reason, err := c.clashOf(file, others); reason != "" || err != nil {
		return reason, false, err
	}
	existing, blocked, err := c.target.inspect(file.Path)
	if err != nil {
		return "", false, err
	}
	if blocked != nil {
		replaceable, err := c.isRemovable(blocked.path)
		return blocked.reason, replaceable, err
	}
	difference, err := c.differenceTo(file, existing)
	if difference == "" || err != nil {
		return "", false, err
	}
	if isProgram := file.Executable || existing != nil && results.IsExecutable(existing.Mode()); isProgram && c.target.isOnSearchPath(path.Dir(file.Path)) {
		return "it is a program, and its folder is on your PATH", false, nil
	}
	if reason, replaceable, err = c.checkDatabase(file); file.isTrace || reason != "" || err != nil {
		return reason, replaceable, err
	}
	return c.write(file, existing, difference)
}

// write is the end of deliver. existing is the target's different file at that path, or nil.
func (c *collection) write(file *unitFile, existing fs.FileInfo, difference string) (reason string, replaceable bool, err error) {
	if existing != nil {
		if reason, replaceable, err = c.checkOverwrite(file, existing, difference); reason != "" || err != nil {
			return reason, replaceable, err
		}
	} else if !c.options.Replace && !c.options.Trusted && c.mayHideModule(file.Path) {
		return NewModule, true, nil
	}
	if changed, err := c.findProtected(file); changed != "" || err != nil {
		return fmt.Sprintf("%.200q has changed here since the job was submitted", changed), true, err
	}
	content := record.Content{Size: file.Size, Open: func() (io.ReadCloser, error) { return c.from.OpenFile(file.Unit, file.Path) }}
	if file.written, err = c.target.write(file.Path, content, file.Executable); err != nil {
		return "", false, err
	}
	if old := c.findEarlier(file.key); old != nil {
		old.gone = true
	}
	c.addOutput(file, file.written)
	return "", false, nil
}

// checkOverwrite returns the reason to keep the target's different file at a result's path, or "". It sets overwrote.
func (c *collection) checkOverwrite(file *unitFile, existing fs.FileInfo, difference string) (reason string, replaceable bool, _ error) {
	digest, err := undo.DigestOf(c.target.root.Open, file.Path)
	if err != nil {
		return "", false, err
	}
	old := c.findEarlier(file.key)
	file.overwrote = old == nil || old.Digest != digest
	if file.overwrote && c.options.IsInput != nil && !existing.ModTime().Before(c.options.Submitted) {
		if _, certain := c.options.IsInput(file.Path, digest); !certain { // An input has this path, but another content.
			return "it is an input that has changed here since the job was submitted, and the result lacks that change", false, nil
		}
	}
	if c.options.Replace || c.options.MayUpdate != nil && c.options.MayUpdate(file.Unit, file.Path, digest) {
		return "", false, nil
	}
	return difference, true, nil
}

const otherContent = "a file with other content is already there"

// differenceTo describes how the target's file at a path, which may be nil, differs from a unit's. If it does not, it returns
// "", and the file counts as an output.
func (c *collection) differenceTo(file *unitFile, existing fs.FileInfo) (string, error) {
	if existing == nil {
		return "it is not there", nil
	}
	if existing.Size() != file.Size {
		return otherContent, nil
	}
	ours, ourErr := file.digest(c.from)
	theirs, theirErr := undo.DigestOf(c.target.root.Open, file.Path)
	switch {
	case ours != theirs:
		return otherContent, cmp.Or(ourErr, theirErr)
	case file.Executable && !results.IsExecutable(existing.Mode()):
		return "a file that is not executable is already there", nil
	case ourErr == nil && theirErr == nil:
		c.addOutput(file, ours)
	}
	return "", cmp.Or(ourErr, theirErr)
}

// written iterates over the files in the target that this or an earlier Collect wrote.
func (c *collection) written(yield func(provenance.File) bool) {
	for _, old := range c.earlier {
		if !old.gone && !yield(old.File) {
			return
		}
	}
	for _, file := range c.files {
		entry := provenance.File{Path: file.Path}
		if !file.overwrote {
			entry.Digest = file.written
		}
		if !file.written.IsZero() && !yield(entry) {
			return
		}
	}
}

// CollectTree copies the files below the folder from into dir, under the rules of Collect. scratch is an empty folder for a temporary copy.
func CollectTree(from, dir, scratch string, backups *undo.Backups, o Options) (c Collected, err error) {
	folder, err := results.Open(scratch, results.Job{Name: "tree", Units: 1, Local: true, Backups: backups})
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, folder.Close()) }()
	if err := folder.PutTree(from); err != nil {
		return c, fmt.Errorf("read the files in %s: %w", from, err)
	}
	return Collect(folder, dir, o)
}
