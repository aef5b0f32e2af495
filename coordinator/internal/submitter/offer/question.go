package offer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/keyboard"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/jobs/notice"
)

// answerTimeout is the time after which an unanswered question means no.
const answerTimeout = 30 * time.Second

// Terminal is the user's keyboard and screen.
type Terminal interface {
	// IsFree is that of keyboard.Keyboard.
	IsFree() bool
	// Ask prints a text and returns the answer, or keyboard.ErrNoAnswer.
	Ask(ctx context.Context, text string) (string, error)
}

// NewTerminal returns the Terminal of a real user.
func NewTerminal(k *keyboard.Keyboard, screen io.Writer) Terminal { return terminal{k, screen} }

type terminal struct {
	*keyboard.Keyboard
	screen io.Writer
}

func (t terminal) Ask(ctx context.Context, text string) (string, error) {
	return t.Keyboard.Ask(ctx, t.screen, text, answerTimeout)
}

// loadAnswers returns the folder's record, after a question if one is due.
func (c *chooser) loadAnswers(ctx context.Context) (folderRecord, error) {
	if c.Script == "" || c.Answers.dir == "" {
		return folderRecord{}, nil
	}
	r, err := c.Answers.load(c.resolved)
	if err != nil {
		c.Notify(notice.Warningf("your earlier answer about this folder's files does not count: %v", err).WithHint("gridctl forget-answers deletes it"))
	}
	if c.needsAnswer = c.isDue(r); c.needsAnswer && c.Terminal != nil && c.Terminal.IsFree() {
		return c.askAndRecord(ctx, r)
	}
	return r, nil
}

func (c *chooser) scope() scope { return scope{Script: c.Script, Grid: c.Answers.grid, Group: c.Group} }

// newFiles returns the files of the offer that are neither approved nor declined outputs.
func (c *chooser) newFiles(r folderRecord) []file {
	files := c.filesOutside(r.pathsFor(c.scope()))
	if r.DeclinedOutputs {
		files, _ = c.separateOutputs(files)
	}
	return files
}

// isDue is false if the commands of one Makefile or script would each ask about the outputs of the one before.
func (c *chooser) isDue(r folderRecord) bool {
	if r.Declined || c.Answers.isUnattended() {
		return false
	}
	r.DeclinedOutputs = r.DeclinedOutputs || r.approvalFor(c.scope()).Given.isCurrent()
	return len(c.newFiles(r)) > 0
}

// askAndRecord holds the login's lock, so that the concurrent commands of make -j ask one after the other and see each other's answers.
func (c *chooser) askAndRecord(ctx context.Context, r folderRecord) (_ folderRecord, err error) {
	unlock, err := c.Answers.lock(ctx)
	if err != nil { // An answer that cannot be kept would make every command wait.
		if ctx.Err() == nil {
			c.Notify(notice.Warningf("cannot offer to send the folder's other files: %v", err).WithHint("to send them, use " + c.Wording.SendFolder))
		}
		return r, context.Cause(ctx)
	}
	defer func() { err = errors.Join(err, unlock()) }()
	r = c.reload(r)
	if c.excludeByContent(&c.all); !c.isDue(r) || !c.Terminal.IsFree() {
		return r, nil
	}
	others, outputs := c.separateOutputs(c.newFiles(r))
	agreed, err := c.ask(ctx, others, outputs)
	var saveErr error
	if errors.Is(err, keyboard.ErrNoAnswer) {
		saveErr = c.Answers.markUnattended()
	} else if err != nil {
		return r, err
	}
	r = c.reload(r) // Other commands ignore the lock while this one is stopped.
	subject := "in this folder"
	switch c.hasAsked = true; {
	case agreed:
		earlier := slices.DeleteFunc(r.pathsFor(c.scope()), func(name string) bool { return !c.exists(name) })
		paths := slices.Sorted(slices.Values(slices.Concat(earlier, pathsOf(others), pathsOf(outputs))))
		r.approve(c.scope(), append(paths, c.completeFolders(paths)...))
	case len(others) == 0:
		r.DeclinedOutputs, subject = true, "about outputs in this folder"
	default:
		r.Declined = true
	}
	if err := errors.Join(saveErr, c.Answers.save(r)); err != nil {
		c.Notify(notice.Warningf("your answer counts only for this job: %v", err))
	} else if !agreed {
		c.Notify(notice.Infof("these files are not sent, and gridctl will not ask again %s", subject).
			WithHint("to send them, use " + c.Wording.SendFolder + "; to be asked again, run gridctl forget-answers"))
	}
	return r, nil
}

// reload keeps a record if the stored one is damaged, which loadAnswers has reported.
func (c *chooser) reload(r folderRecord) folderRecord {
	if latest, err := c.Answers.load(c.resolved); err == nil {
		return latest
	}
	return r
}

// ask offers some files until the answer is yes or no. A typing error must not become a remembered no.
func (c *chooser) ask(ctx context.Context, others, outputs []file) (agreed bool, _ error) {
	readers := sent.Job{Group: c.Group}.Readers()
	question := fmt.Sprintf("Send them too, so that your script finds them? %s can read them. [y/N/list] ", strings.ToUpper(readers[:1])+readers[1:])
	for text := c.overview(others, outputs); ; {
		answer, err := c.Terminal.Ask(ctx, text+question)
		if err != nil {
			return false, err
		}
		switch text = ""; strings.ToLower(strings.TrimSpace(answer)) {
		case "y", "yes":
			return true, nil
		case "", "n", "no":
			return false, nil
		case "l", "list":
			text = c.fullList(others, outputs)
		}
	}
}

// separateOutputs finds the files that gridctl has delivered, or that the job names as its outputs.
func (p *project) separateOutputs(files []file) (others, outputs []file) {
	written := results.UserWritten()
	delivered := written.Outputs(p.Dir)
	for _, f := range files {
		if _, isTable := written.Table(p.local(f.path)); isTable || !delivered.Of(f.path).Time.IsZero() || p.IsOutput != nil && p.IsOutput(f.path) {
			outputs = append(outputs, f)
		} else {
			others = append(others, f)
		}
	}
	return others, outputs
}

func (c *chooser) overview(others, outputs []file) string {
	place, verb, all := "here", "are", slices.Concat(others, outputs)
	if c.resolved != results.Resolved(".") {
		place = "in " + printable(c.Dir)
	}
	if len(all) == 1 {
		verb = "is"
	}
	text := fmt.Sprintf("%s %s (%s) %s not sent:", program.Count(len(all), "more file"), place, program.Bytes(uint64(sizeOf(all))), verb)
	if len(others) > 0 {
		text += " " + summarize(others)
	}
	if len(outputs) > 0 {
		text += "\n  outputs of earlier runs: " + summarize(outputs)
	}
	if names := describeExcluded(c.all.excluded); len(names) > 0 {
		text += "\n  left out even after a yes: " + sent.List(names)
	}
	return text + "\n"
}

func (c *chooser) fullList(others, outputs []file) string {
	var b strings.Builder
	section := func(title string, lines []string) {
		if len(lines) > 0 {
			fmt.Fprintf(&b, "%s:\n  %s\n", title, strings.Join(lines, "\n  "))
		}
	}
	withSizes := func(files []file) (lines []string) {
		for _, f := range files {
			lines = append(lines, fmt.Sprintf("%s (%s)", f.path, program.Bytes(uint64(f.bytes))))
		}
		return lines
	}
	excluded := describeExcluded(c.all.excluded)
	section("Left out even after a yes", excluded[:min(len(excluded), maxFiles)])
	section("Outputs of earlier runs, which a yes sends", withSizes(outputs))
	section("Files that a yes sends", withSizes(others))
	return b.String()
}

// summarize names some files on one line, by their top folders if necessary.
func summarize(files []file) string {
	var j sent.Job
	for _, f := range files {
		j.Files = append(j.Files, sent.File{Path: f.path, Named: true})
	}
	return sent.List(sent.Describe(j).Names)
}

// describeExcluded returns the exclusions that the user should know of, the large files first.
func describeExcluded(excluded []exclusion) (names []string) {
	var large []string
	for _, e := range excluded {
		switch text := fmt.Sprintf("%s (%s)", printable(e.path), e.reason); e.reason {
		case unneeded, unlisted:
		case tooLarge:
			large = append(large, text)
		default:
			names = append(names, text)
		}
	}
	return append(large, names...)
}

// printable quotes a name that could operate the terminal.
func printable(name string) string {
	if quoted := fmt.Sprintf("%q", name); quoted != `"`+strings.ReplaceAll(name, `\`, `\\`)+`"` {
		return quoted
	}
	return name
}
