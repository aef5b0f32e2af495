package executor

import (
	"errors"
	"fmt"
	"math"
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/agent/executor/internal/wire"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// errProtocol is in the error of a child that sends what no child sends.
var errProtocol = errors.New("the executor broke the protocol")

// receiver gathers what a unit gives. It bounds it by the limits that the child keeps too, since the guest
// may have broken out into the child.
type receiver struct {
	limits   Limits
	outcome  record.Outcome
	outBytes int64
	progress func(float64)
	told     time.Time // when progress was told last
	saver    *saver    // nil: no checkpoints
	output   func(data []byte, stderr bool)

	stderrTail wire.Tail // beyond the limit
	flood      int       // cost of receiving that, since the last pause
}

func (r *receiver) take(reply *gridv1.ExecutorReply) error {
	switch m := reply.GetReply().(type) {
	case *gridv1.ExecutorReply_Stdout:
		r.show(m.Stdout, false)
		return gather(&r.outcome.Stdout, m.Stdout, r.limits.Stdout)
	case *gridv1.ExecutorReply_Stderr:
		r.show(m.Stderr, true)
		r.takeStderr(m.Stderr)
		return nil
	case *gridv1.ExecutorReply_Restarted:
		r.outcome.Stdout, r.outcome.Stderr, r.stderrTail = nil, nil, wire.Tail{}
		return nil
	case *gridv1.ExecutorReply_File:
		return r.file(m.File)
	case *gridv1.ExecutorReply_Progress:
		r.tell(m.Progress)
		return nil
	case *gridv1.ExecutorReply_Checkpoint:
		if r.saver != nil {
			return r.saver.take(m.Checkpoint)
		}
	}
	return fmt.Errorf("%w: a reply that does not belong to a unit", errProtocol)
}

func (r *receiver) show(data []byte, stderr bool) {
	if r.output != nil {
		r.output(data, stderr)
	}
}

// Standard error has no end, and the agent receives it at normal priority. Beyond the limit it pauses after every
// floodBytes, where a reply counts as replyCost bytes more than it has.
const (
	floodBytes = 256 << 10
	floodPause = 5 * time.Millisecond
	replyCost  = 512
)

func (r *receiver) takeStderr(b []byte) {
	n := min(len(b), int(r.limits.Stderr)-len(r.outcome.Stderr))
	r.outcome.Stderr = append(r.outcome.Stderr, b[:n]...)
	if n == len(b) {
		return
	}
	r.stderrTail.Append(b[n:])
	if r.flood += len(b) + replyCost; r.flood >= floodBytes {
		r.flood = 0
		time.Sleep(floodPause)
	}
}

// progressPause is how often Unit.Progress is called at most. A child keeps a longer pause.
const progressPause = 100 * time.Millisecond

func (r *receiver) tell(fraction float64) {
	if r.progress == nil || math.IsNaN(fraction) || time.Since(r.told) < progressPause {
		return
	}
	r.told = time.Now()
	r.progress(min(max(fraction, 0), 1))
}

func gather(to *[]byte, b []byte, limit int64) error {
	if int64(len(*to)+len(b)) > limit {
		return fmt.Errorf("%w: more output than allowed", errProtocol)
	}
	*to = append(*to, b...)
	return nil
}

// file takes a piece of a file. The pieces of one file follow each other, and files come in order.
func (r *receiver) file(f *gridv1.OutFile) error {
	path, n := f.GetPath(), len(r.outcome.Files)
	if r.outBytes += int64(len(f.GetData())); r.outBytes > r.limits.OutBytes {
		return fmt.Errorf("%w: more in /out than allowed", errProtocol)
	}
	if n > 0 && r.outcome.Files[n-1].Path == path {
		last := &r.outcome.Files[n-1]
		last.Data = append(last.Data, f.GetData()...)
		return nil
	}
	if len(path) > record.MaxPath {
		return fmt.Errorf("%w: a path of %d bytes", errProtocol, len(path))
	}
	if int64(n) >= r.limits.OutFiles {
		return fmt.Errorf("%w: more files in /out than allowed", errProtocol)
	}
	r.outcome.Files = append(r.outcome.Files, record.File{Path: path, Data: f.GetData()})
	return nil
}

// check looks at the whole: whether others can take it as an outcome.
func (r *receiver) check() error {
	if err := r.outcome.Check(); err != nil {
		return fmt.Errorf("%w: %w", errProtocol, err)
	}
	return nil
}

// finish returns the outcome. Standard error beyond its limit keeps its end, where programs say why they failed.
func (r *receiver) finish() record.Outcome {
	tail := r.stderrTail.Bytes()
	if len(tail) > wire.TailSize {
		r.outcome.Stderr = append(r.outcome.Stderr, child.CutMark(r.limits.Stderr)...)
		tail = tail[len(tail)-wire.TailSize:]
	}
	r.outcome.Stderr = append(r.outcome.Stderr, tail...)
	return r.outcome
}
