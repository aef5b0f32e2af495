package executor

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/agent/executor/internal/wire"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// errProtocol is in the error of a child that sends what no child sends.
var errProtocol = errors.New("the executor broke the protocol")

// receiver gathers what a unit gives. It bounds it by the limits that the child keeps too, since the guest
// may have broken out into the child.
type receiver struct {
	limits   Limits
	progress func(float64)
	told     time.Time // when progress was told last
	saver    *saver    // nil: no checkpoints
	output   func(data []byte, stderr bool)

	exitCode   uint32
	spool      spool // standard output, followed by the files
	stdout     section
	files      []receivedFile
	stderrHead []byte
	stderrTail wire.Tail // beyond the limit
	flood      int       // cost of receiving that, since the last pause

	restartProblem string
}

type receivedFile struct {
	path string
	section
}

func (r *receiver) take(reply *gridv1.ExecutorReply) error {
	switch m := reply.GetReply().(type) {
	case *gridv1.ExecutorReply_Stdout:
		r.show(m.Stdout, false)
		return r.takeStdout(m.Stdout)
	case *gridv1.ExecutorReply_Stderr:
		r.show(m.Stderr, true)
		r.takeStderr(m.Stderr)
		return nil
	case *gridv1.ExecutorReply_Restarted:
		r.spool.discard()
		r.stdout, r.files, r.stderrHead, r.stderrTail = section{}, nil, nil, wire.Tail{}
		return nil
	case *gridv1.ExecutorReply_RestartProblem:
		r.restartProblem = m.RestartProblem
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
	n := min(len(b), int(r.limits.Stderr)-len(r.stderrHead))
	r.stderrHead = append(r.stderrHead, b[:n]...)
	if n == len(b) {
		return
	}
	r.stderrTail.Append(b[n:])
	if r.flood += len(b) + replyCost; r.flood >= floodBytes {
		r.flood = 0
		time.Sleep(floodPause)
	}
}

// appendNotice adds a line for gridctl to standard error, unless the message is empty.
func (r *receiver) appendNotice(format func(string) string, message string) {
	if message == "" {
		return
	}
	line := format(child.Text(message))
	if stderr := r.stderr(); len(stderr) > 0 && stderr[len(stderr)-1] != '\n' {
		line = "\n" + line
	}
	r.show([]byte(line), true)
	r.takeStderr([]byte(line))
}

// appendCopyNotice marks the result of a copy that replaces a further run.
func (r *receiver) appendCopyNotice(u *Unit) {
	if u.ReplacesRun != nil && u.ReplacesRun() {
		r.appendNotice(jobs.CopyLine, jobs.ReplacedRun)
	}
}

// appendRestartNotices reports a resumption from restart files, and why they give no checkpoint.
func (r *receiver) appendRestartNotices(prog *Program, u *Unit) {
	if len(prog.RestartFiles) > 0 && u.Resume != nil {
		r.appendNotice(jobs.RestartLine, "resumed after an interruption; parts of its earlier output, such as lines of a log, may be repeated or missing")
	}
	r.appendNotice(jobs.RestartLine, r.restartProblem)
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

func (r *receiver) takeStdout(b []byte) error {
	if r.stdout.size+int64(len(b)) > r.limits.Stdout || len(r.files) > 0 {
		return fmt.Errorf("%w: more output than allowed", errProtocol)
	}
	r.stdout.size += int64(len(b))
	return r.spool.append(b)
}

// file takes a piece of a file. The pieces of one file follow each other, and files come in order.
func (r *receiver) file(f *gridv1.OutFile) error {
	path, size := f.GetPath(), int64(len(f.GetData()))
	switch n := len(r.files); {
	case r.spool.size-r.stdout.size+size > r.limits.OutBytes:
		return fmt.Errorf("%w: more in /out than allowed", errProtocol)
	case n > 0 && r.files[n-1].path == path:
		r.files[n-1].size += size
	case len(path) > record.MaxPath:
		return fmt.Errorf("%w: a path of %d bytes", errProtocol, len(path))
	case int64(n) >= r.limits.OutFiles:
		return fmt.Errorf("%w: more files in /out than allowed", errProtocol)
	default:
		r.files = append(r.files, receivedFile{path, section{r.spool.size, size}})
	}
	return r.spool.append(f.GetData())
}

// check looks at the whole: whether others can take it as an outcome.
func (r *receiver) check() (err error) {
	if r.spool.path == "" {
		err = r.inMemory().Check()
	} else {
		err = r.onDisk().Check()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errProtocol, err)
	}
	return nil
}

// complete adds the outcome to a result.
func (r *receiver) complete(result Result) (Result, error) {
	if r.spool.path == "" {
		result.Outcome = *r.inMemory()
		return result, nil
	}
	if err := r.spool.flush(nil); err != nil {
		return Result{Times: result.Times}, err
	}
	result.Outcome.ExitCode, result.Spooled = r.exitCode, r.spool.handOver(r.onDisk())
	return result, nil
}

func (r *receiver) inMemory() *record.Outcome {
	o := &record.Outcome{ExitCode: r.exitCode, Stdout: r.spool.bytes(r.stdout), Stderr: r.stderr()}
	for _, f := range r.files {
		o.Files = append(o.Files, record.File{Path: f.path, Data: r.spool.bytes(f.section)})
	}
	return o
}

func (r *receiver) onDisk() *record.OutcomeStream {
	o := &record.OutcomeStream{ExitCode: r.exitCode, Stdout: r.spool.content(r.stdout), Stderr: record.BytesContent(r.stderr())}
	for _, f := range r.files {
		o.Files = append(o.Files, record.StreamFile{Path: f.path, Content: r.spool.content(f.section)})
	}
	return o
}

// stderr returns standard error up to its limit, and its end, where programs say why they failed.
func (r *receiver) stderr() []byte {
	tail := r.stderrTail.Bytes()
	if len(tail) > wire.TailSize {
		return slices.Concat(r.stderrHead, []byte(child.CutMark(r.limits.Stderr)), tail[len(tail)-wire.TailSize:])
	}
	return slices.Concat(r.stderrHead, tail)
}
