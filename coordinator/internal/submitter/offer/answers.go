package offer

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/submitter/keyboard"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
)

const (
	answersFolder = "folder-answers"
	// unattendedFile has the shellJob that has last left a question unanswered.
	unattendedFile = "unattended"
	// maxShellJobAge allows for the reuse of process group numbers.
	maxShellJobAge = 24 * time.Hour
)

// Answers holds a login's answers, in one JSON file for each folder. The zero value has none, and prevents all questions.
type Answers struct{ dir, grid string }

// AnswersOf returns the answers in a login's folder. It returns the zero value if that has no usable login, which a submission reports.
func AnswersOf(login string) Answers {
	root, err := os.OpenRoot(login)
	if err != nil {
		return Answers{}
	}
	defer root.Close() // It is only read.
	id, err := identity.Load(root)
	if err != nil {
		return Answers{}
	}
	return Answers{dir: filepath.Join(login, answersFolder), grid: identity.GridID(id.Root)}
}

// Forget deletes a login's answers for a folder, and reports whether there were any.
func Forget(login, folder string) (found bool, _ error) {
	dir := filepath.Join(login, answersFolder)
	if err := os.RemoveAll(filepath.Join(dir, unattendedFile)); err != nil {
		return false, err
	}
	err := os.Remove(filepath.Join(dir, recordName(results.Resolved(folder))))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// ForgetAll deletes all answers of a login.
func ForgetAll(login string) error { return os.RemoveAll(filepath.Join(login, answersFolder)) }

// folderRecord has the answers for one folder.
type folderRecord struct {
	Folder string `json:"folder"`
	// Declined ends all questions. The earlier approvals still count, so that a job does not lose its files.
	Declined bool `json:"declined,omitempty"`
	// DeclinedOutputs is a no to a question that had only the outputs of earlier runs. Other new files still get a question.
	DeclinedOutputs bool       `json:"declined_outputs,omitempty"`
	Approvals       []approval `json:"approvals,omitempty"`
}

// scope identifies the jobs that share an approval.
type scope struct {
	Script string `json:"script"`
	Grid   string `json:"grid"`
	Group  string `json:"group"`
}

type approval struct {
	scope
	Paths []string `json:"paths"` // of files and folders
	Given shellJob `json:"given"`
}

// approvalFor returns the zero value if there is none.
func (r folderRecord) approvalFor(s scope) approval {
	if i := slices.IndexFunc(r.Approvals, func(a approval) bool { return a.scope == s }); i >= 0 {
		return r.Approvals[i]
	}
	return approval{}
}

// pathsFor returns a sorted copy of the approved paths.
func (r folderRecord) pathsFor(s scope) []string {
	return slices.Sorted(slices.Values(r.approvalFor(s).Paths))
}

func (r *folderRecord) approve(s scope, paths []string) {
	slices.Sort(paths)
	r.Approvals = append(slices.DeleteFunc(r.Approvals, func(a approval) bool { return a.scope == s }), approval{s, slices.Compact(paths), currentShellJob()})
}

func recordName(folder string) string {
	return jobs.DigestOf([]byte(lookupKey(folder))).String() + ".json"
}

// load returns an empty record if there is none, and also with an error.
func (a Answers) load(folder string) (folderRecord, error) {
	name, r := filepath.Join(a.dir, recordName(folder)), folderRecord{}
	text, err := os.ReadFile(name)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err == nil && slices.ContainsFunc(r.Approvals, approval.hasInvalidPath) {
		err = errors.New("it has an invalid path")
	}
	if errors.Is(err, fs.ErrNotExist) {
		return folderRecord{Folder: folder}, nil
	} else if err != nil {
		return folderRecord{Folder: folder}, fmt.Errorf("read %s: %w", name, err)
	}
	r.Folder = folder // JSON changes a name that is not UTF-8.
	return r, nil
}

func (a approval) hasInvalidPath() bool {
	return slices.ContainsFunc(a.Paths, func(name string) bool { return !fs.ValidPath(name) })
}

func (a Answers) save(r folderRecord) error {
	text, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	return a.write(recordName(r.Folder), text)
}

func (a Answers) write(name string, data []byte) error {
	dir, err := os.OpenRoot(a.dir)
	if err != nil {
		return err
	}
	return errors.Join(durable.WriteFile(dir, name, data, 0o600), dir.Close())
}

// markUnattended prevents further questions in this shell job, so that a script which visits many folders waits only once.
func (a Answers) markUnattended() error {
	text, err := json.Marshal(currentShellJob())
	if err != nil {
		return err
	}
	return a.write(unattendedFile, text)
}

// isUnattended is false if the mark cannot be read. That costs only another question.
func (a Answers) isUnattended() bool {
	var marked shellJob
	text, err := os.ReadFile(filepath.Join(a.dir, unattendedFile))
	return err == nil && json.Unmarshal(text, &marked) == nil && marked.isCurrent()
}

// shellJob identifies one command of the user's shell with all its children, such as a run of make.
type shellJob struct {
	ProcessGroup int       `json:"process_group"`
	Time         time.Time `json:"time"`
}

func currentShellJob() shellJob { return shellJob{keyboard.ProcessGroup(), time.Now()} }

func (j shellJob) isCurrent() bool {
	return j.ProcessGroup != 0 && j.ProcessGroup == keyboard.ProcessGroup() && time.Since(j.Time) < maxShellJobAge
}
