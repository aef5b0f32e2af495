package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/pace"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
)

func newWatchCommand(con *Console, login *Login) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "watch [JOB...]",
		Short: "Watch jobs until they are done",
		Long: "watch shows the progress of the named jobs, or of all yours, until they end. On a terminal it refreshes a\n" +
			"table. Otherwise, and with -o json or -o yaml, it prints each change; -o name prints the ID of each job that\n" +
			"ends.\n\n" +
			"The exit code is 0 if every unit was accepted, 3 if not, and 124 after --timeout. Ctrl-C stops watching with\n" +
			"exit code 0; the jobs keep running.",
		Example: "  gridctl watch tour\n  gridctl watch -o name | xargs -n1 gridctl results",
		RunE: func(cmd *cobra.Command, args []string) error {
			return runWatch(cmd.Context(), con, login, args, timeout)
		},
	}
	addTimeout(cmd, &timeout)
	outputFlag(cmd, &con.format)
	return cmd
}

func runWatch(ctx context.Context, con *Console, login *Login, names []string, timeout time.Duration) error {
	return within(ctx, timeout, func(ctx context.Context) error {
		return withMonitor(ctx, con, login, names, func(g *gridclient.Client, monitor *job.Monitor) error {
			if len(monitor.Jobs()) == 0 {
				noJobs(con, g)
				return nil
			}
			all, err := showUntilOver(ctx, con, monitor)
			if err != nil {
				return unwatched(ctx, con, err)
			}
			return showVerdict(con, all)
		})
	})
}

// showUntilOver shows the status of jobs until they are over, and returns the last.
func showUntilOver(ctx context.Context, con *Console, monitor *job.Monitor) ([]job.Status, error) {
	show, end := watcher(con)
	var outage gridclient.OutageNotice
	all, err := monitor.Await(ctx, func(all []job.Status) error {
		for _, s := range all {
			if text := outage.Next(s.Runs); text != "" {
				if err := end(); err != nil {
					return err
				}
				con.say("%s", text)
			}
		}
		return show(all)
	})
	return all, errors.Join(err, end())
}

// unwatched is how watch ends before its jobs: not badly if that was somebody's wish.
func unwatched(ctx context.Context, con *Console, err error) error {
	if ctx.Err() == nil || isTimeout(err) {
		return err
	}
	con.say("the jobs keep running")
	return nil
}

// watcher returns how the state of jobs is shown, and what ends the showing.
func watcher(con *Console) (show func([]job.Status) error, end func() error) {
	none := func() error { return nil }
	switch {
	case con.format == formatJSON:
		return changes(func(s job.Status) error { return json.NewEncoder(con.stdout).Encode(s.Document()) }), none
	case con.format == formatYAML:
		return changes(func(s job.Status) error {
			_, err := fmt.Fprintln(con.stdout, "---")
			return errors.Join(err, program.ShowYAML(con.stdout, s.Document()))
		}), none
	case con.format == formatName:
		return namesOfOver(con.stdout), none
	case isTerminal(con.stdout) && takesEscapes(con.stdout):
		s := newScreen(con.stdout)
		return func(all []job.Status) error { return s.show(countsOf(all)) }, s.end
	}
	return changes(func(s job.Status) error {
		_, err := fmt.Fprintln(con.stdout, statusLine(s.Status))
		return err
	}), none
}

func countsOf(all []job.Status) []gridclient.Status {
	counts := make([]gridclient.Status, len(all))
	for i, s := range all {
		counts[i] = s.Status
	}
	return counts
}

// namesOfOver returns a function that writes the ID of each job once it is over.
func namesOfOver(w io.Writer) func([]job.Status) error {
	written := map[jobs.JobID]bool{}
	return func(all []job.Status) error {
		for _, s := range all {
			if !s.Over() || written[s.Job] {
				continue
			}
			written[s.Job] = true
			if _, err := fmt.Fprintln(w, s.ID); err != nil {
				return err
			}
		}
		return nil
	}
}

// changes returns a function that writes each status that differs from the previous one of its job.
func changes(write func(job.Status) error) func([]job.Status) error {
	before := map[jobs.JobID]gridclient.Status{}
	return func(all []job.Status) error {
		for _, s := range all {
			if old, ok := before[s.Job]; ok && old.Same(s.Status) {
				continue
			}
			before[s.Job] = s.Status
			if err := write(s); err != nil {
				return err
			}
		}
		return nil
	}
}

// statusLine returns the state as a line.
func statusLine(s gridclient.Status) string {
	text := fmt.Sprintf("%s %s %s: %s units accepted", s.Job.Short(), clean(s.Name), s.State, doneText(s))
	if s.Failed > 0 {
		text += fmt.Sprintf(", %d failed", s.Failed)
	}
	if s.Agents > 0 {
		text += ", " + program.Count(s.Agents, "agent")
	}
	if keptUntilExpiry(s) {
		text += ", results kept until " + untilText(s.Expires)
	}
	return text
}

// screen is a table on a terminal that is drawn anew in place.
type screen struct {
	w     io.Writer
	size  func() (width, height int)
	now   func() time.Time
	above func() []string // lines over the table; nil: none
	below func() []string // and under it, which are always seen
	drawn int             // lines
	wide  int             // that the terminal was then
	high  int
	paces jobPaces // of the table, where a job includes its retries
	runs  jobPaces // of the summary, where it does not

	numeric bool // speeds are in units a second and times are durations, for programs that read the output
}

func newScreen(w io.Writer) *screen {
	return &screen{w: w, size: func() (int, int) { return terminalSize(w) }, now: time.Now, paces: jobPaces{}, runs: jobPaces{}}
}

// What a terminal is told: these it has understood since the VT100.
const (
	hideCursor = "\x1b[?25l"
	showCursor = "\x1b[?25h"
	upLines    = "\x1b[%dA"
	toTop      = "\x1b[H"
	eraseRest  = "\x1b[K" // of the line
	eraseBelow = "\x1b[J"
)

// show draws in one write, over what is there, so that nothing flickers. What a terminal of another size has made of what
// was there it erases.
func (s *screen) show(all []gridclient.Status) error {
	width, height := s.size()
	lines, below := s.lines(all, width-1), s.foot(width-1) // in the last column a terminal may go to the next line
	if most := max(height-1-len(below), 2); len(lines) > most {
		more := len(lines) - most + 1
		lines = append(lines[:most-1], cut(fmt.Sprintf("and %d more", more), width-1))
	}
	lines = append(lines, below...)
	var b strings.Builder
	b.WriteString(hideCursor)
	switch {
	case s.drawn > 0 && (width != s.wide || height != s.high):
		b.WriteString(toTop + eraseBelow)
	case s.drawn > 0:
		fmt.Fprintf(&b, upLines, min(s.drawn, height-1))
		b.WriteString("\r")
	}
	for _, line := range lines {
		b.WriteString(line + eraseRest + "\r\n")
	}
	b.WriteString(eraseBelow)
	s.drawn, s.wide, s.high = len(lines), width, height
	_, err := io.WriteString(s.w, b.String())
	return err
}

// foot returns the lines under the table, after an empty one.
func (s *screen) foot(width int) (lines []string) {
	if s.below == nil {
		return nil
	}
	for _, line := range append([]string{""}, s.below()...) {
		lines = append(lines, cut(line, width))
	}
	return lines
}

// lines are what is shown, at most so wide.
func (s *screen) lines(all []gridclient.Status, width int) []string {
	table := s.table(all, width)
	if s.above == nil {
		return table
	}
	var lines []string
	for _, line := range s.above() {
		lines = append(lines, cut(line, width))
	}
	return append(lines, table...)
}

// print writes the lines once, as wide as they are.
func (s *screen) print(all []gridclient.Status) error {
	_, err := fmt.Fprintln(s.w, strings.Join(s.lines(all, math.MaxInt), "\n"))
	return err
}

// end leaves the table on the screen. A later show draws a new one below it.
func (s *screen) end() error {
	s.drawn = 0
	_, err := io.WriteString(s.w, showCursor)
	return err
}

// The columns of the table on the screen.
const (
	columnName   = 1
	columnFailed = 4
	columnAgents = 5
	columnRate   = 6
	columnLeft   = 7
)

// table returns the lines of a table of at most so many columns of text: where it does not fit, what matters
// least is left out.
func (s *screen) table(all []gridclient.Status, width int) []string {
	speed := "SPEED"
	if s.numeric {
		speed = "UNITS/S"
	}
	rows := [][]string{{"ID", "NAME", "STATE", "DONE", "FAILED", "AGENTS", speed, "LEFT", "KEPT UNTIL"}}
	now := s.now()
	for _, j := range all {
		e := s.paces.estimate(j, now)
		rate, left := pace.Speed(e.Rate), pace.Left(e.Left)
		if s.numeric && e.Rate > 0 {
			rate, left = fmt.Sprintf("%.3g", e.Rate), e.Left.Round(time.Second).String()
		}
		rows = append(rows, []string{
			j.Job.Short(), clean(j.Name), j.State, doneText(j), fmt.Sprint(j.Failed), fmt.Sprint(j.Agents), rate, left, keptText(j),
		})
	}
	return fit(rows, width)
}

type jobPaces map[jobs.JobID]*pace.Pace

// estimate records how far a job is, and returns its forecast.
func (all jobPaces) estimate(j gridclient.Status, now time.Time) pace.Estimate {
	p := all[j.Job]
	if p == nil {
		p = &pace.Pace{}
		all[j.Job] = p
	}
	if j.State == gridclient.StateUnknown {
		return pace.Estimate{}
	}
	p.Add(now, pace.Progress{Done: j.Done(), Open: j.Open, Running: j.Lent, Held: j.State != gridclient.StateRunning})
	return p.Estimate(now)
}

// fit aligns a table and makes it as narrow as it must be.
func fit(rows [][]string, width int) []string {
	drop := []int{columnRate, columnAgents, columnFailed, columnLeft}
	shown := make([]int, len(rows[0]))
	for i := range shown {
		shown[i] = i
	}
	for len(drop) > 0 && tableWidth(rows, shown) > width {
		shown = slices.DeleteFunc(shown, func(c int) bool { return c == drop[0] })
		drop = drop[1:]
	}
	const leastName = 8
	if over := tableWidth(rows, shown) - width; over > 0 {
		most := max(leastName, columnWidth(rows, columnName)-over)
		for _, row := range rows {
			row[columnName] = cut(row[columnName], most)
		}
	}
	lines := make([]string, len(rows))
	for i, row := range rows {
		var b strings.Builder
		for _, c := range shown {
			fmt.Fprintf(&b, "%-*s  ", columnWidth(rows, c), row[c])
		}
		lines[i] = cut(strings.TrimRight(b.String(), " "), width)
	}
	return lines
}

func columnWidth(rows [][]string, c int) (width int) {
	for _, row := range rows {
		width = max(width, utf8.RuneCountInString(row[c]))
	}
	return width
}

func tableWidth(rows [][]string, shown []int) (width int) {
	for _, c := range shown {
		width += columnWidth(rows, c) + 2
	}
	return width - 2
}

// cut shortens a line to at most so many runes.
func cut(s string, width int) string {
	if runes := []rune(s); len(runes) > width {
		return string(runes[:max(width-1, 0)]) + "…"
	}
	return s
}

// terminalSize returns the size of the terminal behind a stream, or else a usual one.
func terminalSize(w io.Writer) (width, height int) {
	if f, ok := w.(*os.File); ok {
		if width, height, err := term.GetSize(int(f.Fd())); err == nil && width > 0 && height > 0 {
			return width, height
		}
	}
	return 80, 24
}
