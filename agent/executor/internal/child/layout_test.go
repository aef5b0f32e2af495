package child

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"idlegrid/agent/executor/internal/snapshot"
	"idlegrid/agent/executor/internal/wire"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// firstMount is marked as built by Go. Its fourth step returns the length of the name of descriptor 3.
const firstMount = "\x00asm\x01\x00\x00\x00" +
	"\x01\x0b\x02\x60\x02\x7f\x7f\x01\x7f\x60\x00\x01\x7f" +
	"\x02\x29\x01\x16wasi_snapshot_preview1\x0efd_prestat_get\x00\x00" +
	"\x03\x02\x01\x01" +
	"\x05\x03\x01\x00\x01" +
	"\x06\x06\x01\x7f\x01\x41\x04\x0b" + // steps = 4
	"\x07\x0d\x01\x09grid_step\x00\x01" +
	"\x0a\x1f\x01\x1d\x00" +
	"\x23\x00\x41\x01\x6b\x24\x00\x23\x00\x04\x40\x41\x00\x0f\x0b" + // if --steps != 0 { return 0 }
	"\x41\x03\x41\x00\x10\x00\x1a\x41\x04\x28\x02\x00\x0b" + // fd_prestat_get(3, 0); return memory[4]
	"\x00\x18\x09producersGo cmd/compile"

// runFirstMount runs that module, optionally from a checkpoint, and returns the checkpoint made after one more step.
func runFirstMount(t *testing.T, from []byte, wantLength string) []byte {
	t.Helper()
	write := func(content []byte) (string, []byte) {
		path, digest := filepath.Join(t.TempDir(), "file"), jobs.DigestOf(content)
		os.WriteFile(path, content, 0o600)
		return path, digest[:]
	}
	path, digest := write([]byte(firstMount))
	p, err := load(t.Context(), &gridv1.ExecutorLoad{Program: path, Digest: digest, Cache: t.TempDir(), MemoryBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	p.due = new(atomic.Int32)
	p.due.Store(dueWhole)
	unit := &gridv1.ExecutorRun{Seed: make([]byte, seedSize), Save: true}
	if from != nil {
		path, digest := write(from)
		unit.Resume = []*gridv1.ExecutorResume{{Source: path, Size: int64(len(from)), Digest: digest}}
	}
	var out bytes.Buffer
	if done, err := p.run(t.Context(), unit, wire.NewWriter(&out)); !strings.Contains(done.GetFailure().GetText(), "returned "+wantLength) {
		t.Fatalf("got %v, %v, want a name of length %s", done, err, wantLength)
	}
	var reply gridv1.ExecutorReply
	if err := wire.NewReader(&out, wire.MaxReply).Receive(&reply); err != nil {
		t.Fatal(err)
	}
	return reply.GetCheckpoint().GetData()
}

// The file was written by commit e708f60, where descriptor 3 was /in for every program.
func TestResumedGoProgramKeepsItsDescriptors(t *testing.T) {
	const in, work = "3", "5"
	old, err := os.ReadFile("testdata/first-mount.checkpoint")
	if err != nil {
		t.Fatal(err)
	}
	continued, fresh := runFirstMount(t, old, in), runFirstMount(t, nil, work)
	runFirstMount(t, continued, in)
	runFirstMount(t, fresh, work)
	identity := func(checkpoint []byte) string {
		_, state, _ := snapshot.NewReader(bytes.NewReader(checkpoint))
		return string(state.GetUnit())
	}
	if identity(continued) != identity(old) || identity(fresh) == identity(old) {
		t.Error("an older agent must accept exactly the checkpoints that use its descriptors")
	}
}
