package results

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"syscall"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// Result is what is known of a unit that ended, well or not.
type Result struct {
	Status   ledger.Status
	Outcome  record.Outcome        // of a failed unit: what there is of it
	Stream   *record.OutcomeStream // if set, it replaces Outcome
	Digest   jobs.Digest           // of the outcome, if the caller has just verified it; zero: it is computed
	Failure  jobs.Failure
	Times    jobs.Times
	Attempt  uint32
	Agent    jobs.AgentID // zero: it was run here
	Runtime  string
	Platform string
	Reused   bool // an earlier job gave it
	// OutputMissing is set for a failed unit whose output exists, but could not be fetched.
	OutputMissing bool
	// Stopped is as in ledger.Unit. A results folder does not keep it.
	Stopped bool
}

// Data returns the result's outcome, whichever field holds it.
func (r *Result) Data() *record.OutcomeStream {
	if r.Stream != nil {
		return r.Stream
	}
	return r.Outcome.Stream()
}

// Paths returns the paths of the result's files.
func (r *Result) Paths() (paths []string) {
	for _, f := range r.Data().Files {
		paths = append(paths, f.Path)
	}
	return paths
}

// Meta is the content of a meta.json.
type Meta struct {
	Unit        *uint64         `json:"unit,omitempty"` // not in that of combined/
	Status      string          `json:"status"`
	ExitCode    uint32          `json:"exit_code"`
	Failure     *MetaFailure    `json:"failure,omitempty"`
	CPUSeconds  float64         `json:"cpu_seconds"`  // with that before the checkpoint from which it went on
	WallSeconds float64         `json:"wall_seconds"` // since it began or went on there
	Attempt     uint32          `json:"attempt"`
	Agent       string          `json:"agent"` // empty: it was run here
	Runtime     string          `json:"runtime"`
	Platform    string          `json:"platform"`
	Digest      string          `json:"digest"`               // of the outcome: exit code, stdout, stderr, files
	Parameters  json.RawMessage `json:"parameters,omitempty"` // the unit's file or parameter values, by name
	Reused      bool            `json:"reused,omitempty"`
}

// MetaFailure is why a unit failed.
type MetaFailure struct {
	Kind string `json:"kind"`
	Text string `json:"text"`
}

// maxMeta bounds a meta.json, in bytes: a failure's text and the parameters may grow sixfold when they are escaped.
const maxMeta = 16*jobs.MaxFailureText + 6*manifest.MaxTable

func (r *Result) meta(unit *uint64, digest jobs.Digest) Meta {
	m := Meta{
		Unit: unit, Status: r.Status.String(), ExitCode: r.Data().ExitCode,
		CPUSeconds: r.Times.CPU.Seconds(), WallSeconds: r.Times.Wall.Seconds(),
		Attempt: r.Attempt, Runtime: r.Runtime, Platform: r.Platform, Digest: digest.String(), Reused: r.Reused,
	}
	if r.Failure.Failed() {
		m.Failure = &MetaFailure{Kind: r.Failure.Kind.String(), Text: r.Failure.Text}
	}
	if !r.Agent.IsZero() {
		m.Agent = r.Agent.String()
	}
	return m
}

// describe checks the outcome, and returns its digest and the content of its meta.json.
func (r *Result) describe(unit *uint64, p Parameters) (digest jobs.Digest, meta []byte, err error) {
	outcome := r.Data()
	if err := outcome.Check(); err != nil {
		return digest, nil, jobs.Errorf(jobs.Corrupt, "%w", err)
	}
	if digest = r.Digest; digest.IsZero() {
		if digest, err = outcome.Digest(); err != nil {
			return digest, nil, err
		}
	}
	fields := r.meta(unit, digest)
	if unit != nil {
		fields.Parameters = ParametersJSON(p, *unit)
	}
	meta, err = indentedJSON(metaFile, fields)
	return digest, meta, err
}

// indentedJSON returns the content of the JSON file with the given name.
func indentedJSON(name string, value any) ([]byte, error) {
	text, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", name, err)
	}
	return append(text, '\n'), nil
}

// standardFiles returns the files that every unit's folder has.
func standardFiles(o *record.OutcomeStream, meta []byte) []record.StreamFile {
	return []record.StreamFile{
		{Path: stdoutFile, Content: o.Stdout},
		{Path: stderrFile, Content: o.Stderr},
		{Path: metaFile, Content: record.BytesContent(meta)},
	}
}

// Put writes a unit's folder, in place of what is there, and its row. After an error the unit has no new
// folder and its old row.
func (f *Folder) Put(unit uint64, r *Result) error {
	if unit >= f.job.Units {
		return jobs.Errorf(jobs.Internal, "unit %d of a job of %d units", unit, f.job.Units)
	}
	if err := f.DropCombined(); err != nil {
		return err
	}
	digest, err := f.write(unitFolder(unit), r, &unit)
	f.flusher.forget(unit)
	if err != nil {
		return fmt.Errorf("write unit %d: %w", unit, err)
	}
	row := Row{Unit: unit, Status: r.Status, Digest: digest}.WithFailure(r.Failure)
	f.Note(row)
	f.setMayHave(unit, !r.Failure.Failed())
	return nil
}

// DropCombined removes the result of the combine step, as when the units are about to change.
func (f *Folder) DropCombined() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.combined {
		return nil
	}
	if err := f.discard(combinedFolder); err != nil {
		return fmt.Errorf("remove the previous combined result: %w", err)
	}
	f.combined = false
	return nil
}

// write makes a folder of the shape that a unit and the combined have.
func (f *Folder) write(name string, r *Result, unit *uint64) (jobs.Digest, error) {
	digest, meta, err := r.describe(unit, f.parameters)
	if err != nil {
		return jobs.Digest{}, err
	}
	temp := path.Join(path.Dir(name), durable.TempName())
	err = f.fill(temp, r.Data(), meta)
	if err == nil && f.root.Rename(temp, name) != nil { // Something is there, as a rule.
		if err = f.discard(name); err == nil {
			err = durable.RetryWhileOpen(func() error { return f.root.Rename(temp, name) })
		}
	}
	if err != nil {
		return jobs.Digest{}, errors.Join(err, f.root.RemoveAll(temp))
	}
	return digest, nil
}

func (f *Folder) fill(name string, o *record.OutcomeStream, meta []byte) (err error) {
	if err := f.root.Mkdir(name, folderPerm); err != nil {
		return err
	}
	folder, err := f.root.OpenRoot(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, folder.Close()) }()
	for _, file := range standardFiles(o, meta) {
		if err := create(folder, file.Path, file.Content, filePerm); err != nil {
			return err
		}
	}
	var effects jobs.Effects
	if len(o.Files) > 0 {
		stderr, err := o.Stderr.Bytes()
		if err != nil {
			return err
		}
		effects, _ = jobs.CutEffects(stderr)
	}
	renamed := chooseNames(o.Files, f.System)
	for _, file := range o.Files {
		perm := FilePermissions(slices.Contains(effects.Executable, file.Path))
		file.Path = renamed.apply(file.Path)
		if err := writeOut(folder, file, perm); err != nil {
			return err
		}
	}
	return renamed.write(folder)
}

// writeOut writes a file of an outcome into a unit's folder. It never replaces one: two names that this system
// takes for the same are an error.
func writeOut(folder *os.Root, file record.StreamFile, perm fs.FileMode) error {
	name := path.Join(outFolder, file.Path)
	if err := folder.MkdirAll(path.Dir(name), folderPerm); err != nil {
		return clash(file.Path, err)
	}
	return clash(file.Path, create(folder, name, file.Content, perm))
}

// create writes a file that does not exist yet.
func create(folder *os.Root, name string, c record.Content, perm fs.FileMode) error {
	w, err := folder.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		return err
	}
	_, err = c.WriteTo(w)
	return errors.Join(err, w.Close())
}

// clash explains why there is something else already.
func clash(name string, err error) error {
	if errors.Is(err, fs.ErrExist) || errors.Is(err, syscall.ENOTDIR) {
		err = jobs.WithHint(jobs.Errorf(jobs.Unsupported,
			"%.80q is the name of another file or folder of the same unit on this system: %w", name, err),
			"let the program name its files otherwise, or work on another system")
	}
	return err
}

// FilePermissions returns the permissions of a new result file, before the umask.
func FilePermissions(executable bool) fs.FileMode {
	if executable {
		return filePerm | 0o111
	}
	return filePerm
}
