//go:build linux || windows

package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/agent/executor/internal/restart"
	"idlegrid/agent/peer/durable"
	gridv1 "idlegrid/proto/grid/v1"
)

// restartRun is a run of a job with restart_files. Its checkpoints hold the unit's files and output at one instant, so the
// command resumes as if it had been killed then and started again in the same folder.
type restartRun struct {
	*unit
	entries restart.Entries
	watcher *restart.Watcher
	command *execution
	// root is paths.writable. The unit's processes are alive, so every path that they control is resolved within it.
	root           *os.Root
	stdout, stderr transcript

	draft       draft
	inputSizes  map[int64]int // how many inputs have each size; nil until needed
	requested   bool          // the agent waits for a checkpoint
	resumedFrom string        // the file of the checkpoint that the run began with, until one is sent
	unflushed   []string      // the files that were open for writing in that checkpoint
	problem     string        // as last reported
	fault       error         // of the sandbox, during a copy
}

// area is a folder whose files are part of a checkpoint.
type area struct {
	name    string // in the archive
	written string // where the unit's changes are, relative to paths.writable
	visible string // where the unit sees them
	inputs  string // the originals of the files that it starts with; empty: none
	isLayer bool   // written lacks the unchanged inputs
}

// Names in the archive. Restart files can be in any area except homeArea.
const (
	workArea, homeArea       = "work", "home"
	stdoutEntry, stderrEntry = "stdout", "stderr"
)

// runWithRestartFiles runs the command once, from the request's checkpoint if there is one.
func (u *unit) runWithRestartFiles() (err error) {
	r := &restartRun{unit: u, entries: u.load.GetSandbox().GetRestartFiles()}
	r.stdout = transcript{path: u.paths.saved + ".stdout", limit: u.load.GetLimits().GetStdout()}
	r.stderr = transcript{path: u.paths.saved + ".stderr", limit: u.load.GetLimits().GetStderr()}
	if r.root, err = os.OpenRoot(u.paths.writable); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.root.Close(), r.stdout.remove(), r.stderr.remove(), r.removeDraft()) }()
	u.restart = r
	if err := u.workspace.mount(); err != nil {
		return err
	}
	if err := r.restore(); durable.IsDiskFull(err) {
		return err
	} else if err != nil {
		u.done.Unfit = child.Text(err.Error())
		return nil
	}
	r.watcher = restart.NewWatcher(r.entries, r)
	if err := u.execute(); err != nil {
		return err
	}
	r.command = nil
	r.watcher.Finish()
	return errors.Join(r.reportProblem(), u.checkFreeSpace())
}

// Scan implements restart.Unit.
func (r *restartRun) Scan() (restart.Files, time.Duration) {
	files := restart.Files{}
	for _, a := range r.workspace.areas() {
		if a.name == homeArea {
			continue
		}
		r.entries.Find(r, a.written, func(name string, info fs.FileInfo) {
			if !a.resemblesInput(name, info) {
				files[a.written+"/"+name] = restart.File{Name: name, Size: info.Size(), Modified: info.ModTime().UnixNano()}
			}
		})
	}
	if r.command == nil {
		return files, 0
	}
	return files, r.command.cpu()
}

// watchRestartFiles polls the restart files if that is due.
func (e *execution) watchRestartFiles() error {
	r := e.restart
	if r == nil || e.hasExited() || e.done.GetFailure() != nil || r.watcher.UntilDue() > 0 {
		return nil
	}
	r.command = e
	if isComplete := r.watcher.Poll(e.unsent); !isComplete || r.fault != nil {
		return errors.Join(r.fault, r.reportProblem())
	}
	if err := durable.RetryWhileOpen(func() error { return os.Rename(r.draftPath(), e.paths.saved) }); err != nil {
		return err
	}
	e.unsent, e.savedCPU, r.resumedFrom = true, r.draft.cpu, ""
	if r.requested {
		return r.answerRequest(true)
	}
	return nil
}

// answerRequest sends the latest checkpoint, now or when there is one. Haste never makes a provisional copy count.
func (r *restartRun) answerRequest(periodic bool) error {
	r.requested = false
	switch path := r.resumedFrom; {
	case r.unsent:
		return r.sendCheckpoint()
	case path != "" && !periodic: // Its holders may shut down before the program saves again.
		r.resumedFrom = ""
		return r.sendArchive(path)
	}
	r.requested = true
	return nil
}

// reportProblem keeps the agent up to date, because a unit that reaches its timeout is killed without a last reply.
func (r *restartRun) reportProblem() error {
	var problems []string
	if len(r.unflushed) > 0 {
		files := fmt.Sprintf("%.80q", r.unflushed[0])
		if len(r.unflushed) > 1 {
			files += fmt.Sprintf(" and %d more", len(r.unflushed)-1)
		}
		problems = append(problems, "data may be missing from "+files+", which the program had open; it must flush its files before each save")
	}
	if err := r.watcher.Problem(); err != nil {
		problems = append(problems, fmt.Sprintf("cannot make a checkpoint: %v", err))
	}
	problem := child.Text(strings.Join(problems, "; "))
	if problem == r.problem {
		return nil
	}
	r.problem = problem
	return r.out.Send(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_RestartProblem{RestartProblem: problem}})
}
