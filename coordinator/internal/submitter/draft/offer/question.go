package offer

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/keyboard"
	"idlegrid/coordinator/internal/submitter/results/provenance"
)

// answerTimeout is the time after which an unanswered question ends the command.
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

// ask puts the question that a gap needs until the answer is yes or no. A typing error must not become a remembered answer.
func (c *chooser) ask(ctx context.Context, g gap) (isYes bool, _ error) {
	var text, question, list string
	if g.obstacle == nil {
		text, question, list = c.overview(g.files), c.sendQuestion(), c.fullList(g.files)
	} else {
		text = fmt.Sprintf("The other files %s cannot be sent, because the folder %s.\n", c.place(), printable(g.obstacle.Error()))
		files := "the job's listed files"
		if len(g.approved) > 0 {
			files += ", and those of your earlier yes"
		}
		question = "Run with only " + files + "? To add others, answer n and name them with " + c.Wording.Inputs + "."
		list = section("The job's listed files", slices.Sorted(slices.Values(c.Sent))) + section("Your earlier yes", g.approved)
	}
	for c.hasAsked = true; ; {
		answer, err := c.Terminal.Ask(ctx, text+question+" [y/n/list] ")
		if err != nil {
			return false, err
		}
		switch text = ""; strings.ToLower(strings.TrimSpace(answer)) {
		case "y", "yes":
			return true, nil
		case "n", "no":
			return false, nil
		case "l", "list":
			text = list
		}
	}
}

func (c *chooser) sendQuestion() string {
	const question = "Send them too, so that your script finds them?"
	switch readers := (sent.Job{Group: c.Group}).Readers(); {
	case c.IsLocal && c.Answers.grid == "":
		return question + " They stay on this computer."
	case c.IsLocal:
		return fmt.Sprintf("%s The answer also counts for submissions, which %s can read.", question, readers)
	default:
		return fmt.Sprintf("%s %s%s can read them.", question, strings.ToUpper(readers[:1]), readers[1:])
	}
}

func (c *chooser) place() string {
	if c.resolved != provenance.Resolved(".") {
		return "in " + printable(c.Dir)
	}
	return "here"
}

func (c *chooser) overview(files []file) string {
	noun, verb := "more file", "are"
	if strings.HasSuffix(files[0].path, "/") {
		noun = "empty folder"
	}
	if len(files) == 1 {
		verb = "is"
	}
	text := fmt.Sprintf("%s %s (%s) %s not sent: %s\n",
		program.Count(len(files), noun), c.place(), program.Bytes(uint64(sizeOf(files))), verb, summarize(files))
	if names := describeExcluded(c.all.excluded); len(names) > 0 {
		text += "  left out even after a yes: " + sent.List(names) + "\n"
	}
	if n := c.unsharedNotice(c.all.files); n.Text != "" {
		text += "  even after a yes, " + n.Text + "; " + n.Hint + "\n"
	}
	return text
}

func (c *chooser) fullList(files []file) string {
	var lines []string
	for _, f := range files {
		lines = append(lines, fmt.Sprintf("%s (%s)", f.path, program.Bytes(uint64(f.bytes))))
	}
	return section("Left out even after a yes", describeExcluded(c.all.excluded)) + section("Files that a yes sends", lines)
}

// section lists at most maxFiles lines below a title. It returns "" if there are none.
func section(title string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	lines = program.AtMost(lines, maxFiles)
	return fmt.Sprintf("%s:\n  %s\n", title, strings.Join(lines, "\n  "))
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
		switch text := e.String(); e.reason {
		case unlisted:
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
