package child

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"idlegrid/agent/executor/internal/snapshot"
	"idlegrid/agent/executor/internal/wire"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// started is a module that imports grid.checkpoint in vain, so that its checkpoints are files. Its start function writes a
// word to its memory, without which _start traps.
const started = "\x00asm\x01\x00\x00\x00" +
	"\x01\x04\x01\x60\x00\x00" + // one type, () -> ()
	"\x02\x13\x01\x04grid\x0acheckpoint\x00\x00" +
	"\x03\x03\x02\x00\x00" +
	"\x05\x03\x01\x00\x01" +
	"\x07\x0a\x01\x06_start\x00\x02" +
	"\x08\x01\x01" +
	"\x0a\x18\x02" +
	"\x09\x00\x41\x00\x41\x01\x36\x02\x00\x0b" +
	"\x0c\x00\x41\x00\x28\x02\x00\x45\x04\x40\x00\x0b\x0b"

// TestStartedAnew: a program that goes on from the files in /checkpoint begins anew, with its start function.
func TestStartedAnew(t *testing.T) {
	path, digest := filepath.Join(t.TempDir(), "program"), jobs.DigestOf([]byte(started))
	if err := os.WriteFile(path, []byte(started), 0o600); err != nil {
		t.Fatal(err)
	}
	p, err := load(t.Context(), &gridv1.ExecutorLoad{
		Program: path, Digest: digest[:], Cache: t.TempDir(), MemoryBytes: 1 << 20,
		Limits: &gridv1.ExecutorLimits{Stdout: 1, Stderr: 1, OutBytes: 1, OutFiles: 1},
	})
	if err != nil {
		t.Fatal(err)
	}
	p.due = new(atomic.Int32)
	unit := &gridv1.ExecutorRun{Seed: make([]byte, seedSize)}
	run := func() {
		t.Helper()
		done, err := p.run(t.Context(), unit, wire.NewWriter(io.Discard))
		if err != nil || done.GetUnfit() != "" || done.GetFailure() != nil {
			t.Errorf("%v, %v", done, err)
		}
	}
	run()
	var file bytes.Buffer
	state := &gridv1.ExecutorState{Unit: (&guest{program: p}).identity(unit, workAtRoot), Base: make([]byte, baseName), LastInode: 1 << 40}
	w, err := snapshot.NewWriter(&file, state)
	if err == nil {
		err = w.End()
	}
	if err != nil {
		t.Fatal(err)
	}
	path, digest = filepath.Join(t.TempDir(), "checkpoint"), jobs.DigestOf(file.Bytes())
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	unit.Resume = []*gridv1.ExecutorResume{{Source: path, Size: int64(file.Len()), Digest: digest[:]}}
	run()
}
