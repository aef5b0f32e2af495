package child

import (
	"bytes"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	experimentalsys "github.com/tetratelabs/wazero/experimental/sys"

	"idlegrid/agent/executor/internal/guestfs"
	"idlegrid/agent/executor/internal/snapshot"
	"idlegrid/agent/executor/internal/wire"
	gridv1 "idlegrid/proto/grid/v1"
)

// TestHeldFileIsTold: where a file in /checkpoint stays open there is no checkpoint, and that is said once. Nothing is
// said of one that is just being written.
func TestHeldFileIsTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &program{due: new(atomic.Int32)}
		g := &guest{program: p, in: new(guestfs.In), kept: guestfs.NewCheckpoint(guestfs.Quota{Bytes: 100, Files: 1}, &guestfs.Session{Tick: func() {}}, &p.chunks)}
		var out bytes.Buffer
		g.keep = &keeper{guest: g, out: wire.NewWriter(&out)}
		p.due.Store(due)
		if _, errno := g.kept.OpenFile("state", experimentalsys.O_CREAT|experimentalsys.O_WRONLY, 0); errno != 0 {
			t.Fatal(errno)
		}
		g.keepFiles()
		time.Sleep(heldLong - time.Nanosecond)
		if g.keepFiles(); out.Len() > 0 {
			t.Error("something is said at once")
		}
		time.Sleep(time.Nanosecond)
		g.keepFiles()
		g.keepFiles()
		var reply gridv1.ExecutorReply
		if err := wire.NewReader(&out, wire.MaxReply).Receive(&reply); err != nil || reply.GetCheckpoint().GetRefused() == "" || out.Len() > 0 {
			t.Errorf("said %v, %v", &reply, err)
		}
	})
}

// TestStateThatFitsNowhere: a program goes on where what is beside its memory is too much for a checkpoint.
func TestStateThatFitsNowhere(t *testing.T) {
	p := &program{due: new(atomic.Int32), heap: newHeap(), memory: newMemory(0)}
	var out bytes.Buffer
	g := &guest{
		program: p, random: &random{ChaCha8: new(rand.ChaCha8)}, clock: new(clock), session: new(guestfs.Session),
		out:    guestfs.NewOut(guestfs.Quota{}, new(guestfs.Session), &p.chunks),
		stdout: &stream{log: guestfs.NewLog(&p.chunks)}, stderr: &stream{tail: new(wire.Tail), log: guestfs.NewLog(&p.chunks)},
	}
	g.work, g.tmp = guestfs.NewScratch(g.out)
	g.keep = &keeper{guest: g, out: wire.NewWriter(&out), unit: make([]byte, 32)}
	g.keep.make(make([]byte, snapshot.MaxState))
	var reply gridv1.ExecutorReply
	if err := wire.NewReader(&out, wire.MaxReply).Receive(&reply); err != nil || reply.GetCheckpoint().GetRefused() == "" || !reply.GetCheckpoint().GetLast() {
		t.Errorf("said %v, %v", &reply, err)
	}
}

// TestNoCheckpointOfAMisreadInput: whoever went on from one would report a wrong result, and know nothing of it.
func TestNoCheckpointOfAMisreadInput(t *testing.T) {
	g := &guest{keep: &keeper{}, program: &program{due: new(atomic.Int32)}, stdin: &stdin{}, in: new(guestfs.In)}
	g.program.due.Store(due)
	if !g.wanted() {
		t.Error("none is made though one is due")
	}
	g.stdin.err = io.ErrUnexpectedEOF
	if g.wanted() {
		t.Error("one is made after its input could not be read")
	}
}
