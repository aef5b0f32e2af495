//go:build linux || windows

package sandbox

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// identity returns the digest that ties a checkpoint to this unit and platform.
func (u *unit) identity() jobs.Digest {
	format := "native checkpoint 1"
	if u.restart != nil {
		format = "restart files 1"
	}
	return jobs.DigestOf(fmt.Appendf(nil, "%s %s/%s %x %x %q",
		format, runtime.GOOS, runtime.GOARCH, u.load.GetDigest(), u.request.GetSeed(), u.request.GetArgs()))
}

// openCheckpoint verifies and opens the checkpoint of a request that has one.
func (u *unit) openCheckpoint() (*os.File, error) {
	files := u.request.GetResume()
	path := filepath.Join(u.paths.staged, files[0].GetSource())
	if digest, err := digestFile(path); err != nil {
		return nil, err
	} else if len(files) > 1 || !bytes.Equal(digest[:], files[0].GetDigest()) {
		return nil, errors.New("the checkpoint is damaged")
	}
	return os.Open(path)
}

// resume fills the checkpoint folder from the request. An error means that the checkpoint is unusable.
func (u *unit) resume() error {
	if len(u.request.GetResume()) == 0 {
		return nil
	}
	f, err := u.openCheckpoint()
	if err != nil {
		return err
	}
	defer f.Close()
	if err := readArchive(f, u.paths.checkpoint, u.identity(), u.load.GetLimits()); err != nil {
		return err
	}
	u.content, err = writeArchive(io.Discard, u.paths.checkpoint, u.identity(), u.load.GetLimits())
	return err
}

// requestCheckpoint handles the agent's request for a checkpoint.
func (u *unit) requestCheckpoint(periodic bool) error {
	if u.restart != nil {
		return u.restart.answerRequest(periodic)
	}
	if u.unsent {
		return u.sendCheckpoint()
	}
	if u.progress.skipRequest(periodic) {
		c := &gridv1.ExecutorCheckpoint{Refused: "the unit saved nothing new when it was last stopped, so it gets more time", Last: true}
		return u.out.Send(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_Checkpoint{Checkpoint: c}})
	}
	u.stopping = true
	return os.WriteFile(u.paths.stop, nil, 0o600)
}

// saveCheckpoint archives the checkpoint folder after the command has exited with ExitCheckpoint.
func (u *unit) saveCheckpoint() error {
	f, err := os.Create(u.paths.saved)
	if err != nil {
		return err
	}
	u.unsent = true
	content, err := writeArchive(f, u.paths.checkpoint, u.identity(), u.load.GetLimits())
	switch err = errors.Join(err, f.Close()); {
	case durable.IsDiskFull(err):
		return err
	case err != nil:
		u.fail(exitFailure(fmt.Errorf("cannot save $GRID_CHECKPOINT: %w", err)))
		return nil
	case content == emptyContent || content == u.content && !u.stopping: // a request may come before any progress
		u.fail(exitFailure(fmt.Errorf("exit code %d asks for a restart, but nothing new was saved in $GRID_CHECKPOINT", ExitCheckpoint)))
		return nil
	}
	if err := u.progress.record(content != u.content); err != nil {
		u.fail(exitFailure(err))
		return nil
	}
	u.content, u.savedCPU = content, u.unreportedCPU()
	if u.stopping {
		return u.sendCheckpoint()
	}
	return nil
}

func (u *unit) sendCheckpoint() error {
	return errors.Join(u.sendArchive(u.paths.saved), u.forgetCheckpoint())
}

func (u *unit) sendArchive(path string) error {
	return readPieces(path, u.buf, func(piece []byte, last bool) error {
		c := &gridv1.ExecutorCheckpoint{Whole: true, Data: piece, Last: last, CpuUs: micros(u.savedCPU)}
		return u.out.Send(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_Checkpoint{Checkpoint: c}})
	})
}

// forgetCheckpoint deletes the saved checkpoint and withdraws the request for one.
func (u *unit) forgetCheckpoint() (err error) {
	if u.unsent {
		err = os.Remove(u.paths.saved)
	}
	if u.stopping {
		err = errors.Join(err, os.Remove(u.paths.stop))
	}
	u.unsent, u.stopping = false, false
	return err
}
