package ctl

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/program"
	"idlegrid/jobs/notice"
)

// uncountedRows allows for progress bars, questions and the shell's next prompt.
const uncountedRows = 5

// Console is the standard streams of one command. Its messages may be printed from several goroutines.
type Console struct {
	stdin  io.Reader
	stdout io.Writer // data
	stderr io.Writer // messages
	format string    // of data; a command sets it before it prints any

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

// notify prints a notice on standard error, unless it is empty. All messages go through it. They may contain text of a job.
func (con *Console) notify(n notice.Notice) {
	log := &con.messages
	log.mu.Lock()
	isHidden := n.Text == "" || n.Kind == notice.Detail && !log.showDetails
	if n.Kind == notice.Warning && !isHidden {
		log.warnings = slices.DeleteFunc(log.warnings, func(w shownWarning) bool { return w.Notice == n })
		log.warnings = append(log.warnings, shownWarning{n, log.row, time.Now()})
	}
	log.mu.Unlock()
	if !isHidden {
		fmt.Fprintln(con.output(con.stderr), clean(n.String()))
	}
}

func (con *Console) say(format string, args ...any)   { con.notify(notice.Infof(format, args...)) }
func (con *Console) warnf(format string, args ...any) { con.notify(notice.Warningf(format, args...)) }
func (con *Console) warn(text string)                 { con.warnf("%s", text) }
func (con *Console) hint(text string)                 { con.notify(notice.Hintf("%s", text)) }

// enableDetails is for commands that inspect a job instead of running it.
func (con *Console) enableDetails() {
	con.messages.mu.Lock()
	defer con.messages.mu.Unlock()
	con.messages.showDetails = true
}

// output wraps a standard stream. It counts the rows of the text, and removes control characters on a terminal.
func (con *Console) output(to io.Writer) io.Writer { return countedOutput{con, to} }

type countedOutput struct {
	con *Console
	to  io.Writer
}

func (w countedOutput) Write(p []byte) (int, error) {
	if err := writeTo(w.to, p); err != nil {
		return 0, err
	}
	log := &w.con.messages
	log.mu.Lock()
	defer log.mu.Unlock()
	if len(log.warnings) == 0 || isSeparateFile(w.to, w.con.stderr) {
		return len(p), nil
	}
	width, _ := terminalSize(w.con.stderr)
	for line := range bytes.Lines(p) {
		end := log.column + len(line)
		if log.row, log.column = log.row+end/width, end%width; line[len(line)-1] == '\n' {
			log.row, log.column = log.row+1, 0
		}
	}
	return len(p), nil
}

// isSeparateFile reports whether a stream goes to a file that does not get the messages. A pipe may lead to the same screen.
func isSeparateFile(stream, messages io.Writer) bool {
	file := regularFileOf(stream)
	return file != nil && !os.SameFile(file, regularFileOf(messages))
}

// regularFileOf returns nil unless a stream is known to be a regular file.
func regularFileOf(stream io.Writer) os.FileInfo {
	if f, isFile := stream.(*os.File); isFile {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return info
		}
	}
	return nil
}

// scrolledWarnings returns the warnings that may no longer be on the screen, or among the last lines of a log.
func (con *Console) scrolledWarnings() (scrolled []notice.Notice) {
	log := &con.messages
	log.mu.Lock()
	defer log.mu.Unlock()
	_, height := terminalSize(con.stderr)
	for _, w := range log.warnings {
		rows := log.row - w.row + uncountedRows
		if !isTerminal(con.stderr) { // Progress has been printed as lines.
			rows += int(time.Since(w.at) / lineEvery)
		}
		if rows > height {
			scrolled = append(scrolled, w.Notice)
		}
	}
	return scrolled
}

// finish prints a command's last messages: its error, and the warnings that may have scrolled away.
func (con *Console) finish(err error) {
	con.report(err)
	scrolled := con.scrolledWarnings()
	if len(scrolled) > 0 {
		con.say("%s from above:", program.Count(len(scrolled), "warning"))
	}
	for _, warning := range scrolled {
		con.notify(warning)
	}
}
