package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// unit is one run request. Its command is started again after each checkpoint. The errors of its methods are faults of the
// sandbox; whatever the unit did wrong goes into done.
type unit struct {
	*server
	request *gridv1.ExecutorRun
	done    *gridv1.ExecutorDone

	content  jobs.Digest   // of the checkpoint folder when the command started
	stopping bool          // StopFile exists: the agent waits for a checkpoint
	unsent   bool          // savedFile holds a checkpoint that the agent has not asked for yet
	savedCPU time.Duration // of this run, at that checkpoint
}

// fail records the unit's first failure.
func (u *unit) fail(f *gridv1.Failure) {
	if u.done.GetFailure() == nil {
		u.done.Failure = f
	}
}

func (u *unit) run() error {
	// An overlay does not notice changes to its inputs, so a unit with its own inputs needs its own mount.
	ownInputs := len(u.request.GetInputs()) > 0
	if ownInputs {
		if err := u.workspace.unmount(); err != nil {
			return err
		}
	}
	if err := checkFreeSpace(); err != nil {
		return err
	}
	if err := u.resume(); err != nil {
		u.done.Unfit = child.Text(err.Error())
		return u.workspace.checkpoint.empty()
	}
	if err := u.runToEnd(); err != nil {
		return err
	}
	if err := u.sendResults(); err != nil {
		return err
	}
	if ownInputs {
		if err := u.workspace.unmount(); err != nil {
			return err
		}
	}
	u.done.Spent = hasIPCObjects()
	return errors.Join(u.workspace.reset(), u.workspace.checkpoint.empty(), u.forgetCheckpoint())
}

func (u *unit) runToEnd() error {
	for {
		if err := u.workspace.mount(); err != nil {
			return err
		}
		if err := u.execute(); err != nil {
			return err
		}
		// Few programs notice a full disk, and half a result must not count as one.
		if err := checkFreeSpace(); err != nil {
			return err
		}
		if u.done.GetFailure() != nil || u.done.GetExitCode() != ExitCheckpoint || !u.request.GetRestart() {
			return nil
		}
		if err := u.saveCheckpoint(); err != nil || u.done.GetFailure() != nil {
			return err
		}
		// The command restarts exactly as it would on another machine.
		if err := u.workspace.reset(); err != nil {
			return err
		}
		if err := u.out.Send(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_Restarted{Restarted: true}}); err != nil {
			return err
		}
	}
}

func (u *unit) sendResults() error {
	if u.workspace.changes.untouched() && u.workspace.out.untouched() {
		return nil
	}
	r := results{globs: u.load.GetOutputs(), limits: u.load.GetLimits(), sources: map[string]string{}}
	if err := cmp.Or(r.collect(changesDir, InputDir), r.collect(OutputDir, ""), r.check()); err != nil {
		u.fail(exitFailure(err))
		return nil
	}
	if n := len(r.skipped); n > 0 {
		note := fmt.Appendf(nil, "[symbolic links are not results: left out %d, the first is %q]\n", n, r.skipped[0])
		if err := u.sendStderr(note); err != nil {
			return err
		}
	}
	return r.send(u.out, u.buf)
}

func (u *unit) sendStderr(b []byte) error {
	return u.out.Send(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_Stderr{Stderr: b}})
}
