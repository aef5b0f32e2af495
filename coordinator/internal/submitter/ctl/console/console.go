package console

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/term"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

// uncountedRows allows for progress bars, questions and the shell's next prompt.
const uncountedRows = 5

// Console is the standard streams of one command. Its messages may be printed from several goroutines.
type Console struct {
	Stdin  io.Reader
	Stdout io.Writer // data
	Stderr io.Writer // messages
	Format string    // of data; a command sets it before it prints any
	// Kept gets a copy of all that is written to Stdout through Wrap, for gridctl resume. It is optional.
	Kept *undo.Output

	messages messageLog
}

// messageLog tracks how far a command's warnings have scrolled.
type messageLog struct {
	mu          sync.Mutex // guards the fields below
	showDetails bool
	warnings    []shownWarning
	row, column int // of the cursor, counted from the first warning
}

type shownWarning struct {
	notice.Notice
	row int
	at  time.Time
}

// Notify prints a notice on standard error, unless it is empty. All messages go through it. They may contain text of a job.
func (con *Console) Notify(n notice.Notice) {
	log := &con.messages
	log.mu.Lock()
	isHidden := n.Text == "" || n.Kind == notice.Detail && !log.showDetails
	if n.Kind == notice.Warning && !isHidden {
		log.warnings = slices.DeleteFunc(log.warnings, func(w shownWarning) bool { return w.Notice == n })
		log.warnings = append(log.warnings, shownWarning{n, log.row, time.Now()})
	}
	log.mu.Unlock()
	if !isHidden {
		fmt.Fprintln(con.Wrap(con.Stderr), Clean(n.String()))
	}
}

// Infof prints a message.
func (con *Console) Infof(format string, args ...any) { con.Notify(notice.Infof(format, args...)) }

// Warnf prints a warning.
func (con *Console) Warnf(format string, args ...any) { con.Notify(notice.Warningf(format, args...)) }

// Notef prints a notice on a topic, unless it is empty.
func (con *Console) Notef(topic notice.Topic, format string, args ...any) {
	con.Notify(topic.Newf(format, args...))
}

// Warn prints a warning unless it is empty.
func (con *Console) Warn(text string) { con.Warnf("%s", text) }

// Hint prints a hint unless it is empty.
func (con *Console) Hint(text string) { con.Notify(notice.Hintf("%s", text)) }

// EnableDetails is for commands that inspect a job instead of running it.
func (con *Console) EnableDetails() {
	con.messages.mu.Lock()
	defer con.messages.mu.Unlock()
	con.messages.showDetails = true
}

// Wrap returns a writer for a standard stream. It counts the rows of the text, and removes control characters on a terminal.
func (con *Console) Wrap(to io.Writer) io.Writer { return countedOutput{con, to} }

type countedOutput struct {
	con *Console
	to  io.Writer
}

func (w countedOutput) Write(p []byte) (int, error) {
	if err := writeTo(w.to, p); err != nil {
		return 0, err
	} else if w.con.Kept != nil && w.to == w.con.Stdout {
		_, _ = w.con.Kept.Write(p) // Its Close reports any error.
	}
	log := &w.con.messages
	log.mu.Lock()
	defer log.mu.Unlock()
	if len(log.warnings) == 0 || isSeparateFile(w.to, w.con.Stderr) {
		return len(p), nil
	}
	width, _ := TerminalSize(w.con.Stderr)
	for line := range bytes.Lines(p) {
		end := log.column + len(line)
		if log.row, log.column = log.row+end/width, end%width; line[len(line)-1] == '\n' {
			log.row, log.column = log.row+1, 0
		}
	}
	return len(p), nil
}

// scrolledWarnings returns the warnings that may no longer be on the screen, or among the last lines of a log.
func (con *Console) scrolledWarnings() (scrolled []notice.Notice) {
	log := &con.messages
	log.mu.Lock()
	defer log.mu.Unlock()
	_, height := TerminalSize(con.Stderr)
	for _, w := range log.warnings {
		rows := log.row - w.row + uncountedRows
		if !IsTerminal(con.Stderr) { // Progress has been printed as lines.
			rows += int(time.Since(w.at) / lineEvery)
		}
		if rows > height {
			scrolled = append(scrolled, w.Notice)
		}
	}
	return scrolled
}

// Finish prints a command's last messages: its error, and the warnings that may have scrolled away.
func (con *Console) Finish(err error) {
	con.ReportError(err)
	scrolled := con.scrolledWarnings()
	if len(scrolled) > 0 {
		con.Infof("%s from above:", program.Count(len(scrolled), "warning"))
	}
	for _, warning := range scrolled {
		con.Notify(warning)
	}
}

// ReportError prints an error and its hint, or each problem of a job.yaml.
func (con *Console) ReportError(err error) {
	if err == nil || results.IsClosedOutput(err) {
		return
	}
	if problems, ok := errors.AsType[manifest.Problems](err); ok {
		for _, p := range problems {
			con.Infof("%s", p.Error())
			con.Hint(p.Hint)
		}
		con.Infof("gridctl: %s cannot be used: %s", problems[0].File, program.Count(len(problems), "problem"))
		return
	}
	con.Infof("gridctl: %s", err.Error())
	con.Hint(jobs.HintOf(err))
}

// IsTerminal reports whether a stream is a terminal that can show progress bars.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb"
}

// TerminalSize returns the size of the terminal behind a stream, or else a usual one.
func TerminalSize(w io.Writer) (width, height int) {
	if f, ok := w.(*os.File); ok {
		if width, height, err := term.GetSize(int(f.Fd())); err == nil && width > 0 && height > 0 {
			return width, height
		}
	}
	return 80, 24
}

// writeTo writes what a program wrote; on a terminal, what does no harm there.
func writeTo(w io.Writer, text []byte) error {
	if IsTerminal(w) {
		text = []byte(CleanLines(string(text)))
	}
	_, err := w.Write(text)
	return err
}

// isSeparateFile reports whether a stream goes to a file that does not get the messages. A pipe may lead to the same screen.
func isSeparateFile(stream, messages io.Writer) bool {
	file := RegularFileOf(stream)
	return file != nil && !os.SameFile(file, RegularFileOf(messages))
}

// RegularFileOf returns nil unless a stream is known to be a regular file.
func RegularFileOf(stream io.Writer) os.FileInfo {
	if f, isFile := stream.(*os.File); isFile {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return info
		}
	}
	return nil
}
