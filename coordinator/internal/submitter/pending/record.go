// Package pending stores the commands that wait for a job's results, so that gridctl resume can finish one that was interrupted.
//
// A record directs writes and deletions. It is therefore stored in the login's folder, and never in the job's folder, which may be
// shared. Each job has a file ID.json with two JSON values: the Record, and then its Details, which can be large and which List does
// not read. The command that delivers the job holds a lock on ID.lock. The system releases that lock when the process dies.
//
// A record is written before its job is uploaded, so every job that was admitted has one. It is deleted when the delivery has
// ended, or when the grid no longer has the results. This computer's date may be wrong, so an expired record stays until a later
// command has delivered its job.
package pending

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft/parallel"
	"idlegrid/jobs"
)

// format is the version of a record. Raise it for a new field whose absence would change the delivery.
const format = 1

// Record identifies a command that has not delivered its job's results yet.
type Record struct {
	Format  int        `json:"format"`
	Job     jobs.JobID `json:"-"` // the file's name
	Name    string     `json:"name"`
	Started time.Time  `json:"started"`
	Expires time.Time  `json:"expires"`
	// Ended is set if the job was delivered, or if another command has cancelled or sealed it. Its expiry is then no loss.
	Ended bool `json:"ended,omitempty"`

	Line        string `json:"line"`        // the start of the command line, for display
	Fingerprint string `json:"fingerprint"` // equal for the same command line with the same values
	Folder      Folder `json:"folder"`
	Results     string `json:"results,omitempty"` // the absolute path of the results folder
	// Temporary lists the folders in Folder that are deleted with the record.
	Temporary []string `json:"temporary,omitempty"`
}

// Details describe how the command delivers the results. Relative paths start at Record.Folder.
type Details struct {
	Options      deliver.Options `json:"options"`
	OutputFormat string          `json:"output_format"`
	Redirected   bool            `json:"redirected,omitempty"` // standard output was not a terminal
	JobFolder    string          `json:"job_folder"`
	Allow        []string        `json:"allow,omitempty"`
	Parallel     *Parallel       `json:"parallel,omitempty"` // nil for gridctl submit
}

// Parallel describes how gridctl parallel prints and logs its units.
type Parallel struct {
	Units         parallel.Units `json:"units"`
	PrintCommands bool           `json:"print_commands,omitempty"`
	LogPath       string         `json:"log_path,omitempty"` // of --joblog
	LogStart      time.Time      `json:"log_start,omitzero"`
}

// Folder is the working directory of a command.
type Folder struct {
	Path     string `json:"path"`
	Resolved string `json:"resolved"` // without links
}

// CurrentFolder returns the working directory of this process.
func CurrentFolder() (Folder, error) {
	path, err := os.Getwd()
	return Folder{Path: path, Resolved: resolveLinks(path)}, err
}

func resolveLinks(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return path // Some Windows drives do not support it.
}

// Enter makes the folder the working directory of this process. It refuses if a link now leads to another folder.
func (f Folder) Enter() error {
	if _, err := os.Stat(f.Path); err != nil {
		return fmt.Errorf("find the command's folder: %w", err)
	}
	if now := resolveLinks(f.Path); now != f.Resolved {
		return fmt.Errorf("the command ran in %s, but %s now leads to %s", f.Resolved, f.Path, now)
	}
	if err := os.Chdir(f.Path); err != nil {
		return err
	}
	return os.Setenv("PWD", f.Path) // Absolute paths must be spelled as they were in the command.
}
