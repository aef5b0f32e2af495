package ctl

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"idlegrid/coordinator/internal/submitter/parallel"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
)

// oneLineJob prints and logs the units of gridctl parallel.
type oneLineJob struct {
	*parallel.Job
	printCommands bool

	logPath string // empty without --joblog
	log     bytes.Buffer
	started time.Time
}

// replay is deliver.Hooks.Replay.
func (j *oneLineJob) replay(folder *results.Folder, unit uint64, stdout, stderr io.Writer) error {
	meta, err := folder.ReadMeta(unit)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // The unit has not run.
	} else if err != nil {
		return err
	}
	out := &taggedOutput{to: stdout, tag: j.Tag(unit)}
	if j.printCommands {
		if _, err := fmt.Fprintln(stdout, j.Command(unit)); err != nil {
			return err
		}
	}
	err = folder.CopyOutput(unit, out, &taggedOutput{to: stderr, tag: out.tag})
	if j.logPath != "" {
		exit := int64(meta.ExitCode)
		if meta.Failure != nil && exit == 0 { // It exceeded a limit.
			exit = -1
		}
		fmt.Fprintf(&j.log, "%d\t%s\t%.3f\t%10.3f\t0\t%d\t%d\t0\t%s\n", unit+1, cmp.Or(fmt.Sprintf("%.12s", meta.Agent), ":"),
			float64(j.started.UnixMilli())/1000, meta.WallSeconds, out.bytes, exit, strings.ReplaceAll(j.Command(unit), "\n", " "))
	}
	return err
}

// startLog checks the file of --joblog before any unit runs.
func (j *oneLineJob) startLog(path string, replace bool) error {
	if _, err := os.Lstat(path); err == nil && !replace {
		return jobs.WithHint(jobs.Errorf(jobs.Exists, "--joblog: %s exists", path), "choose another name, or pass --replace to overwrite it")
	}
	if _, err := os.Stat(filepath.Dir(path)); err != nil || strings.HasPrefix(path, "+") {
		return jobs.Errorf(jobs.Invalid, "--joblog %s: expected a new file in an existing folder", path)
	}
	j.logPath, j.started = path, time.Now()
	return nil
}

// saveLog writes the file of --joblog, in GNU parallel's columns, if any unit has ended.
func (j *oneLineJob) saveLog() error {
	const header = "Seq\tHost\tStarttime\tJobRuntime\tSend\tReceive\tExitval\tSignal\tCommand\n"
	if j.log.Len() == 0 {
		return nil
	}
	return os.WriteFile(j.logPath, append([]byte(header), j.log.Bytes()...), 0o666) //nolint:gosec // The user's umask applies.
}

// taggedOutput starts each line with a tag, and counts the bytes without it.
type taggedOutput struct {
	to     io.Writer
	tag    string
	inLine bool
	bytes  int64
}

func (w *taggedOutput) Write(p []byte) (int, error) {
	if w.bytes += int64(len(p)); w.tag == "" {
		return w.to.Write(p)
	}
	var tagged []byte
	for line := range bytes.Lines(p) {
		if !w.inLine {
			tagged = append(tagged, w.tag...)
		}
		tagged, w.inLine = append(tagged, line...), !bytes.HasSuffix(line, []byte("\n"))
	}
	_, err := w.to.Write(tagged)
	return len(p), err
}
