package offer

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
)

const answersFolder = "folder-answers"

// Answers holds a login's answers, in one JSON file for each folder. The zero value has none, and can store none.
type Answers struct{ dir, grid string }

// AnswersOf returns the answers in a login's folder. If that has no usable login, they count only for runs on this computer.
func AnswersOf(login string) Answers {
	a := Answers{dir: filepath.Join(login, answersFolder)}
	root, err := os.OpenRoot(login)
	if err != nil {
		return a
	}
	defer root.Close() // It is only read.
	if id, err := identity.Load(root); err == nil {
		a.grid = identity.GridID(id.Root)
	}
	return a
}

// Forget deletes a login's answers for a folder, and reports whether there were any.
func Forget(login, folder string) (found bool, _ error) {
	err := os.Remove(filepath.Join(login, answersFolder, recordName(provenance.Resolved(folder))))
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
	// Declined has the scripts for which the answer was no. Their earlier approvals still count, so that a job does not lose its files.
	// The key "declined" of earlier releases is not read, because they also set it after silence.
	Declined  []string   `json:"declined_scripts,omitempty"`
	Approvals []approval `json:"approvals,omitempty"`
	// Restricted has the last run of make with a confidential or local job, by that job's audience.
	Restricted map[string]makeRun `json:"restricted,omitempty"`
	// Roots has the answers of AgreesToRoot that were yes.
	Roots []string `json:"roots,omitempty"`
}

// scope identifies the jobs that share an approval.
type scope struct {
	Script string `json:"script"`
	Grid   string `json:"grid"`
	Group  string `json:"group"`
}

// checksum returns the value for provenance.Delivery.Scope.
func (s scope) checksum() string {
	return jobs.DigestOf(fmt.Appendf(nil, "%q %q %q", s.Script, s.Grid, s.Group)).String()
}

type approval struct {
	scope
	Paths []string `json:"paths"`             // of files and folders
	Make  makeRun  `json:"make_run,omitzero"` // that has last given or used the approval
}

// approvalFor returns a copy with sorted paths, or the zero value if there is none.
func (r folderRecord) approvalFor(s scope) (_ approval, found bool) {
	i := slices.IndexFunc(r.Approvals, func(a approval) bool { return a.scope == s })
	if i < 0 {
		return approval{}, false
	}
	return approval{s, slices.Sorted(slices.Values(r.Approvals[i].Paths)), r.Approvals[i].Make}, true
}

func (r *folderRecord) approve(a approval) {
	r.Approvals = append(slices.DeleteFunc(r.Approvals, func(other approval) bool { return other.scope == a.scope }), a)
}

func recordName(folder string) string {
	return jobs.DigestOf([]byte(lookupKey(folder))).String() + ".json"
}

// load returns an empty record if there is none, and also with an error.
func (a Answers) load(folder string) (folderRecord, error) {
	if a.dir == "" {
		return folderRecord{Folder: folder}, nil
	}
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
	dir, err := os.OpenRoot(a.dir)
	if err != nil {
		return err
	}
	return errors.Join(durable.WriteFile(dir, recordName(r.Folder), text, 0o600), dir.Close())
}
