package manifest

import (
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/goccy/go-yaml/ast"

	"idlegrid/jobs"
	"idlegrid/jobs/calls"
	"idlegrid/jobs/folders"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/yamlfile"
)

// maxFile bounds a job.yaml, in bytes.
const maxFile = 1 << 20

// ProgramCheck says whether a program can run: its error names what is wrong with the module, such as an
// import that nobody provides, and may have a hint. name is for messages.
type ProgramCheck func(name string, wasm []byte) error

// Spec is a checked job.yaml: its fields are in bounds, its files were there and its programs can run.
type Spec struct {
	// Job is what job.yaml says. Its blobs, submitter and times are still zero: Build sets them.
	Job Manifest
	// Keep is how long the job lives from the moment it is built.
	Keep time.Duration
	// KeepIsDefault means that job.yaml states no lifetime, so Keep may be lowered to a grid's maximum.
	KeepIsDefault bool

	// Dir is the folder of job.yaml. The paths below are relative to it, with slashes.
	Dir            string
	Program        string   // "" for a native job
	Stdin          string   // "": none
	Inputs         []string // seen by every unit; sorted
	CombineProgram string   // "": nothing to combine, or a native command
	Results        []string // folders of results that an input's ** passed over

	// Table has the values and files that differ between units; nil if units differ only by number.
	Table *Table
	// UnitInputs are the files that only some units see, sorted.
	UnitInputs []string
	// Imports are those of Inputs that job.yaml does not name, but that its commands run or import; sorted.
	Imports []string
	// Scripts are the files that the commands are known to run or import, sorted.
	Scripts []string
	// Calls lists the programs that the commands are known to start, in order of appearance.
	Calls []Call
	// FolderReasons has a phrase for each of Job.Folders that job.yaml does not name, such as "mentioned by the job".
	FolderReasons map[string]string
	// Described are the files from which the units are made, such as their table.
	Described []string
	// Notes describe decisions that the submitter should know of, such as a skipped title row.
	Notes []string
	// Notices has the risks of files that cannot be sent, and warnings that do not concern the results.
	Notices []notice.Notice
	// AcceptRisks has the names of the risks to results that job.yaml accepts. They stay on the submitter's computer.
	AcceptRisks []string
	// Info describes routine decisions, such as the header of a split file. They are not warnings.
	Info []string

	followed    calls.List        // see Followed
	allowed     []allowedFolder   // see Options.Allow
	implicit    map[string]bool   // inputs that job.yaml does not name: Imports, companion files and others
	others      map[string]bool   // the files of Options.OtherFiles
	called      map[string]bool   // those of Imports that a command runs or sources
	entries     map[string]string // see Source.Entry
	valueFiles  map[string]int64  // the sizes of the files whose rows or lines are the units' values
	companionOf map[string]string // see Input.CompanionOf
	executable  map[string]bool   // inputs that are marked as executable
	sizes       map[string]int64  // of all files that were checked
	environment *specEnvironment  // nil: no packages
	// checked has the digest of each program that passed the check.
	checked map[string]jobs.Digest
	split   *splitFile // nil unless the units are blocks of a file

	// Progress observes how Build, and a later Build.Pack, read the files.
	Progress Progress
}

// Load reads and checks a job.yaml and everything that it names. Its error is of type Problems and tells
// all that is wrong at once. It reads nothing outside the file's folder, except in Options.Allow.
func (o Options) Load(path string) (*Spec, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, Problems{{File: path, Message: lastCause(err), Hint: jobs.HintOf(err)}}
	}
	defer f.Close() // Nothing is written.
	return o.Read(f, path, filepath.Dir(path))
}

// Read is Load of a job.yaml that lies in no folder, such as standard input. Problems call it name, and its
// paths are relative to dir.
func (o Options) Read(from io.Reader, name, dir string) (*Spec, error) {
	r := &yamlfile.Reader{File: name}
	text, err := readText(from)
	if err != nil {
		r.Add(&Problem{Message: lastCause(err), Hint: jobs.HintOf(err)})
		return nil, r.Problems
	}
	body, problem := yamlfile.Parse(text, "a job.yaml")
	if problem == nil && body == nil {
		problem = &Problem{Message: "is empty, expected a job", Hint: "a job has at least a name, a command or program, and units"}
	}
	if problem != nil {
		r.Add(problem)
		return nil, r.Problems
	}
	return o.load(r, body, dir)
}

// load checks a job's keys, and everything that they name in dir.
func (o Options) load(r *yamlfile.Reader, body ast.Node, dir string) (*Spec, error) {
	allowed, err := resolveAllowed(o.Allow)
	if err != nil {
		r.Add(&Problem{Message: err.Error()})
		return nil, r.Problems
	}
	d, err := openFolder(dir, allowed)
	if err != nil {
		r.Add(&Problem{Message: err.Error()})
		return nil, r.Problems
	}
	defer d.close()
	l := loader{
		Reader: r, dir: d, options: o, table: &Table{}, shared: map[string]string{}, perUnit: map[string]bool{}, isRead: map[string]bool{},
		spec: &Spec{
			Dir: d.dir, allowed: allowed, checked: map[string]jobs.Digest{}, executable: map[string]bool{}, sizes: map[string]int64{},
			implicit: map[string]bool{}, companionOf: map[string]string{}, entries: map[string]string{}, valueFiles: map[string]int64{},
			called: map[string]bool{}, others: map[string]bool{},
		},
	}
	l.job(yamlfile.Field{Node: body})
	if l.abort != nil {
		return nil, l.abort
	} else if len(r.Problems) > 0 {
		return nil, r.Problems.Sorted()
	}
	return l.spec, nil
}

// readText reads a job.yaml of bounded size.
func readText(from io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(from, maxFile+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxFile {
		return nil, fault("has more than 1 MiB", "put what is large into an input file")
	}
	return text, nil
}

// loader fills in a Spec, field by field.
type loader struct {
	*yamlfile.Reader
	dir     *folder
	options Options
	spec    *Spec
	top     yamlfile.Field // the whole document, where what is missing is reported

	table     *Table
	hasValues bool              // the units come from files, parameters, a table or lines
	templates []template        // every text that may have placeholders
	paths     []pathTemplate    // those of them that name files
	shared    map[string]string // shared input → the entry that named it
	perUnit   map[string]bool   // files that some units see

	origins map[string]origin // by column

	emptyFolders []emptyFolder   // that inputs names
	scripts      []folders.Code  // that the job runs or imports
	scriptText   strings.Builder // of all those scripts
	isRead       map[string]bool // those scripts
	otherFolders []string        // see Options.OtherFiles
	skipped      []skippedFiles

	abort error // of Options.OtherFiles; it is not a mistake in job.yaml
}

// Keys returns the top-level keys of a job.yaml.
func Keys() []string {
	return []string{
		"name", "command", "program", "args", "env", "stdin", "inputs", "outputs", "units", "seed", "packages", "environment",
		"wheels", "platforms", "cores", "memory", "timeout", "retries", "checkpoint", "success_codes", "bundle", "keep", "combine",
		"priority", "max_failures", "copies", "required_outputs", "folders", "reuse", "verify", "compare", "group", "restart_files",
		"send_folder", "accept_risks",
	}
}

func (l *loader) job(top yamlfile.Field) {
	l.top = top
	f, ok := l.Fields(top, Keys())
	if !ok {
		return
	}
	j := &l.spec.Job
	j.Quorum, j.MinVersion = 1, Version
	j.Name = l.name(f["name"])
	l.inputs(f["inputs"])
	l.programOrCommand(f)
	j.Env = l.env(f["env"])
	l.spec.Stdin = l.stdin(f["stdin"])
	j.Outputs, j.RequiredOutputs = l.outputs(f["outputs"]), l.outputs(f["required_outputs"])
	j.Seed = l.optionalNumber(f["seed"], 0, 1, math.MaxUint64)
	j.Units = l.units(f["units"])
	if l.checkTemplates() {
		l.resolvePaths()
		l.checkShellScript(f["command"])
	}
	j.Bundle = l.bundle(f["bundle"], j.Units)
	j.Memory, j.MemoryCeiling = l.memory(f["memory"])
	j.Timeout, j.TimeoutIsDefault = l.timeout(f["timeout"]), !f["timeout"].Present()
	j.Checkpoint = l.checkpoint(f["checkpoint"])
	j.RestartFiles = l.restartFiles(f["restart_files"])
	j.Retries = uint32(l.optionalNumber(f["retries"], 2, 0, MaxRetries))
	j.SuccessCodes = l.successCodes(f["success_codes"])
	l.spec.Keep, l.spec.KeepIsDefault = l.keep(f["keep"]), !f["keep"].Present()
	l.combine(f["combine"])
	j.Priority = l.priority(f["priority"])
	j.MaxFailures = l.maxFailures(f["max_failures"])
	j.Copies = l.copies(f["copies"])
	j.VerifyPercent, j.Tolerance = l.verify(f["verify"]), l.compare(f["compare"])
	l.group(f["group"])
	l.acceptRisks(f["accept_risks"])
	l.platforms(f)
	l.packages(f)
	l.imports()
	l.warnOfStdinName()
	l.reuse(f["reuse"])
	l.companions()
	l.otherFiles(f["send_folder"])
	l.noteUnfollowed()
	l.numberReusedUnits()
	l.folders(f["folders"])
	l.listFiles(f["units"])
	l.size(f)
}

// missing reports a required field that is not there.
func (l *loader) missing(name, hint string) {
	p := yamlfile.At(l.top.Node, "missing")
	p.Field, p.Hint = name, hint
	l.Add(p)
}
