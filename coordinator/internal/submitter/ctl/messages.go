package ctl

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"idlegrid/jobs/notice"
)

// warningPrefix starts every warning, including those from other packages.
const warningPrefix = "warning: "

// messageLog remembers the messages that a command prints later.
type messageLog struct {
	mu       sync.Mutex // guards the fields below
	warnings []string
	buried   bool     // a message other than a hint has followed a warning
	routine  []string // not printed yet; see app.sayRoutine
}

// say writes a message to standard error.
func (a *app) say(format string, args ...any) {
	text, log := fmt.Sprintf(format, args...), &a.messages
	log.mu.Lock()
	if !strings.HasPrefix(text, warningPrefix) {
		log.buried = log.buried || len(log.warnings) > 0 && !strings.HasPrefix(text, "hint: ")
	} else if !slices.Contains(log.warnings, text) {
		log.warnings = append(log.warnings, text)
	}
	log.mu.Unlock()
	fmt.Fprintln(a.stderr, text)
}

// notify writes a message from another package, which may contain text of a job.
func (a *app) notify(n notice.Notice) { a.say("%s", clean(n.String())) }

// warn writes a warning, unless it is empty.
func (a *app) warn(message string) {
	if message != "" {
		a.notify(notice.Warningf("%s", message))
	}
}

// sayRoutine writes a message that needs no attention. A one-line job joins such messages into one line when its units start, and
// another when they have ended.
func (a *app) sayRoutine(format string, args ...any) {
	a.messages.mu.Lock()
	a.messages.routine = append(a.messages.routine, clean(fmt.Sprintf(format, args...)))
	a.messages.mu.Unlock()
	if a.oneLine == nil {
		a.flushRoutine()
	}
}

func (a *app) flushRoutine() {
	a.messages.mu.Lock()
	line := strings.Join(a.messages.routine, "; ")
	a.messages.routine = nil
	a.messages.mu.Unlock()
	if line != "" {
		a.say("%s", line)
	}
}

// notifyPreparing writes a message about a job that is being loaded. Only warnings, hints and the start of a slow step must appear at once.
func (a *app) notifyPreparing(n notice.Notice) {
	if n.Kind != notice.Info && n.Kind != notice.Detail {
		a.notify(n)
	} else {
		a.sayRoutine("%s", n)
	}
}

// finish prints a command's last messages: its error, and its warnings again unless they are still the last lines.
func (a *app) finish(err error) {
	a.flushRoutine()
	a.messages.mu.Lock()
	warnings, buried := a.messages.warnings, a.messages.buried
	a.messages.mu.Unlock()
	if a.report(err); buried {
		a.say("this run had %s:\n%s", count(len(warnings), "warning"), strings.Join(warnings, "\n"))
	}
}
