package jobfile

import (
	"fmt"
	"path/filepath"
	"slices"

	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/upload"
)

// DefaultName is the name of every one-line job whose user has not chosen one.
const DefaultName = "parallel"

// Spec is a checked job: its fields are in bounds, its files were there and its programs can run.
type Spec struct {
	upload.Recipe

	OwnPath OwnPath
	// SendFolder is the key send_folder, or nil.
	SendFolder *bool
	// EnvironmentFile is the key environment: a file, ActiveEnvironment or "".
	EnvironmentFile string
	// Support describes each WebAssembly program.
	Support map[string]executor.Support
	// Followed has the programs and scripts that the commands are known to start.
	Followed calls.List
	// Imports are those of Inputs that job.yaml does not name, but that its commands run or import; sorted.
	Imports []string
	// Scripts are the files that the commands are known to run or import, sorted.
	Scripts []string
	// Results are the folders of results that an input's ** has skipped.
	Results []string
	// SelectedFolders are those of Job.Folders that job.yaml does not name, sorted.
	SelectedFolders []string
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

	needsLinux  bool              // see MountAt
	causes      map[string]Cause  // of the files in Implicit
	entries     map[string]string // see Source.Entry
	valueFiles  map[string]int64  // the sizes of the files whose rows or lines are the units' values
	environment *specEnvironment  // nil: no packages

	givenPlatforms []string // the key platforms
}

// StartDir returns the folder at which the job's own paths start.
func (s *Spec) StartDir() string { return filepath.Join(s.Dir, filepath.FromSlash(s.Job.StartFolder)) }

// Marks identifies the job among those that deliver into one folder, by its command, its scripts, and the name that its user has chosen.
// A list of commands has the same command as every other list, so its calls stand in. Marks are stored, so they must not change.
func (s *Spec) Marks() []string {
	checksum := func(texts any) string { return jobs.DigestOf(fmt.Appendf(nil, "%q", texts)).String()[:16] }
	var started []struct{ program, script, module, code string }
	var scripts []string
	for _, c := range s.Followed.Calls {
		started = append(started, struct{ program, script, module, code string }{c.Program, c.Script, c.Module, c.Code})
		if c.Script != "" && c.Language != "" {
			scripts = append(scripts, c.Script)
		}
	}
	marks := []string{checksum(s.Job.Args)}
	if IsPlaceholder(shellScript(s.Job.Args)) {
		marks[0] = checksum(started)
	}
	if len(scripts) > 0 {
		marks = append(marks, checksum(slices.Compact(slices.Sorted(slices.Values(scripts)))))
	}
	if s.Job.Name != DefaultName {
		marks = append(marks, "name "+s.Job.Name)
	}
	return marks
}
