//go:build linux || windows

package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/agent/executor/internal/outputs"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// unit is one run request. Its command is started again after each checkpoint. The errors of its methods are faults of the
// sandbox; whatever the unit did wrong goes into done.
type unit struct {
	*server
	request *gridv1.ExecutorRun
	done    *gridv1.ExecutorDone

	spaceAtStart int64         // bytes of the disk that were available to the unit
	stdoutBytes  int64         // since the command started
	content      jobs.Digest   // of the checkpoint folder when the command started
	stopping     bool          // StopFile exists: the agent waits for a checkpoint
	unsent       bool          // paths.saved holds a checkpoint that the agent has not asked for yet
	savedCPU     time.Duration // of this run, at that checkpoint
	killed       []string      // the programs of the background processes that did not end in time
	progress     restartProgress
	restart      *restartRun // nil without restart files
}

// asksForRestart reports whether the command, which has exited, has saved a checkpoint and is to be started again.
func (u *unit) asksForRestart() bool {
	return u.done.GetExitCode() == ExitCheckpoint && u.request.GetRestart()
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
	var err error
	if u.spaceAtStart, err = u.availableSpace(); err != nil {
		return err
	}
	run := u.runToEnd
	if len(u.load.GetSandbox().GetRestartFiles()) > 0 {
		run = u.runWithRestartFiles
	}
	if err := run(); err != nil {
		return err
	}
	if u.done.GetUnfit() == "" {
		if err := u.sendResults(); err != nil {
			return err
		}
	}
	if ownInputs {
		if err := u.workspace.unmount(); err != nil {
			return err
		}
	}
	u.done.Spent = u.workspace.spent()
	return errors.Join(u.workspace.reset(), u.workspace.checkpoint.empty(), u.forgetCheckpoint())
}

func (u *unit) runToEnd() error {
	if err := u.resume(); err != nil {
		u.done.Unfit = child.Text(err.Error())
		return nil
	}
	for {
		if err := u.workspace.mount(); err != nil {
			return err
		}
		u.stdoutBytes = 0
		if err := u.execute(); err != nil {
			return err
		}
		// Few programs notice a full disk, and half a result must not count as one.
		if err := u.checkFreeSpace(); err != nil {
			return err
		}
		if u.done.GetFailure() != nil || !u.asksForRestart() {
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
	r := results{selection: outputs.New(u.load), limits: u.load.GetLimits(), sources: map[string]string{}}
	if err := cmp.Or(u.workspace.collect(&r), r.check()); err != nil {
		u.fail(exitFailure(err))
		return nil
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(u.killed))) {
		r.selection.AddKilled(name)
	}
	r.selection.Report(u.done)
	u.done.Effects = r.effects.Encode()
	return r.send(u.out, u.buf)
}

func (u *unit) sendStderr(b []byte) error {
	b = withoutJavaNotice(b, u.load.GetSandbox().GetVariables())
	return u.sendOutput(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_Stderr{Stderr: b}})
}

func (u *unit) sendStdout(b []byte) error {
	if limit := u.load.GetLimits().GetStdout(); int64(len(b)) > limit-u.stdoutBytes {
		b = b[:limit-u.stdoutBytes]
		u.fail(exitFailure(fmt.Errorf("wrote more than %s to standard output; write large results to a file", formatBytes(limit))))
	}
	u.stdoutBytes += int64(len(b))
	return u.sendOutput(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_Stdout{Stdout: b}})
}

func (u *unit) sendOutput(reply *gridv1.ExecutorReply) error {
	if r := u.restart; r != nil {
		if err := errors.Join(r.stdout.append(reply.GetStdout()), r.stderr.append(reply.GetStderr())); err != nil {
			return err
		}
	}
	return u.out.Send(reply)
}

// handleRequest handles a request that arrives while the command runs.
func (u *unit) handleRequest(request *gridv1.ExecutorRequest) error {
	if request.GetSave() == nil {
		return errors.New("unexpected request while a unit runs")
	}
	return u.requestCheckpoint(request.GetSave().GetPeriodic())
}
