package calls

import (
	"cmp"
	"fmt"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// reader is the state of one call of Read or Follow.
type reader struct {
	shell
	job  Job
	list List
	text *description // nil in Follow

	ancestors []syntax.Node   // of the current node, through all nested scripts
	running   []string        // the functions and scripts in progress, with their arguments
	nesting   int             // see maxNesting
	slots     []slot          // by placeholder
	written   map[string]bool // the files that the unit has overwritten

	steps, jobSteps int

	parser      *syntax.Parser
	isListed    map[Call]bool
	isUsed      map[Environment]bool
	scripts     map[string]*memo
	files       map[string]*scriptFile
	cachedBytes int
}

func newReader(j Job) *reader {
	return &reader{
		job: j, parser: syntax.NewParser(), written: map[string]bool{}, isUsed: map[Environment]bool{},
		isListed: map[Call]bool{}, scripts: map[string]*memo{}, files: map[string]*scriptFile{},
	}
}

func (r *reader) add(c Call) {
	if !r.isListed[c] {
		r.list.Calls, r.isListed[c] = append(r.list.Calls, c), true
	}
}

// spend counts steps, and reports whether the unit is still within all limits.
func (r *reader) spend(steps int) bool {
	if r.steps += steps; r.steps > maxUnitSteps || len(r.ancestors) > maxTreeDepth || r.nesting > maxNesting {
		r.doubtAbout(r.place() + ", which is too complex to read,")
		return false
	}
	return true
}

// spendOn is spend for handling a text.
func (r *reader) spendOn(text string) bool { return r.spend(1 + len(text)/64) }

func (r *reader) place() string {
	if r.file == "" {
		return "the command"
	}
	return display(r.file)
}

func (r *reader) doubtAbout(subject string) { r.list.Doubt = cmp.Or(r.list.Doubt, subject) }

// doubt records that the calls of the current command are unknown.
func (r *reader) doubt() {
	if r.list.Doubt != "" {
		return
	}
	const maxPrinted = 4096 // The printer is recursive.
	command, printed := strings.Join(r.job.Words, " "), &strings.Builder{}
	if c := r.command; c != nil && c.End().Offset()-c.Pos().Offset() < maxPrinted && syntax.NewPrinter().Print(printed, c) == nil {
		command = printed.String()
	}
	if r.list.Doubt = fmt.Sprintf("`%.80s`", strings.Join(strings.Fields(display(command)), " ")); r.file != "" {
		r.list.Doubt += " in " + r.place()
	}
}

// display prepares a text for a message.
func display(text string) string {
	text = ReplacePlaceholders(text, func(int) string { return Unknown })
	return strings.ReplaceAll(strings.ReplaceAll(text, Unknown, "…"), jobFolder, ".")
}
