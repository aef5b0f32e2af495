package watch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/pace"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
)

// NewWatchCommand returns gridctl watch.
func NewWatchCommand(con *console.Console, login *logins.Login) *cobra.Command {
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
	cmdline.TimeoutFlag(cmd, &timeout)
	cmdline.OutputFlag(cmd, &con.Format)
	return cmd
}

func runWatch(ctx context.Context, con *console.Console, login *logins.Login, names []string, timeout time.Duration) error {
	return cmdline.Within(ctx, timeout, func(ctx context.Context) error {
		return withMonitor(ctx, con, login, names, func(g *gridclient.Client, monitor *job.Monitor) error {
			if len(monitor.Jobs()) == 0 {
				noJobs(con, g.Conn)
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
func showUntilOver(ctx context.Context, con *console.Console, monitor *job.Monitor) ([]job.Status, error) {
	show, end := watcher(con)
	var outage progress.OutageNotice
	all, err := monitor.Await(ctx, func(all []job.Status) error {
		for _, s := range all {
			if text := outage.Next(s.Runs); text != "" {
				if err := end(); err != nil {
					return err
				}
				con.Infof("%s", text)
			}
		}
		return show(all)
	})
	return all, errors.Join(err, end())
}

// unwatched is how watch ends before its jobs: not badly if that was somebody's wish.
func unwatched(ctx context.Context, con *console.Console, err error) error {
	if ctx.Err() == nil || cmdline.IsTimeout(err) {
		return err
	}
	con.Infof("the jobs keep running")
	return nil
}

// watcher returns how the state of jobs is shown, and what ends the showing.
func watcher(con *console.Console) (show func([]job.Status) error, end func() error) {
	none := func() error { return nil }
	switch {
	case con.Format == console.FormatJSON:
		return changes(func(s job.Status) error { return json.NewEncoder(con.Stdout).Encode(s.Document()) }), none
	case con.Format == console.FormatYAML:
		return changes(func(s job.Status) error {
			_, err := fmt.Fprintln(con.Stdout, "---")
			return errors.Join(err, program.ShowYAML(con.Stdout, s.Document()))
		}), none
	case con.Format == console.FormatName:
		return namesOfOver(con.Stdout), none
	case console.IsTerminal(con.Stdout) && takesEscapes(con.Stdout):
		s := newScreen(con.Stdout)
		return func(all []job.Status) error { return s.show(countsOf(all)) }, s.end
	}
	return changes(func(s job.Status) error {
		_, err := fmt.Fprintln(con.Stdout, statusLine(s.Status))
		return err
	}), none
}

func countsOf(all []job.Status) []progress.Status {
	counts := make([]progress.Status, len(all))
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
	before := map[jobs.JobID]progress.Status{}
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
func statusLine(s progress.Status) string {
	text := fmt.Sprintf("%s %s %s: %s units accepted", s.Job.Short(), console.Clean(s.Name), s.State, jobview.DoneText(s))
	if s.Failed > 0 {
		text += fmt.Sprintf(", %d failed", s.Failed)
	}
	if s.Agents > 0 {
		text += ", " + program.Count(s.Agents, "agent")
	}
	if keptUntilExpiry(s) {
		text += ", results kept until " + console.Until(s.Expires)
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
	return &screen{w: w, size: func() (int, int) { return console.TerminalSize(w) }, now: time.Now, paces: jobPaces{}, runs: jobPaces{}}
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
func (s *screen) show(all []progress.Status) error {
	width, height := s.size()
	lines, below := s.lines(all, width-1), s.foot(width-1) // in the last column a terminal may go to the next line
	if most := max(height-1-len(below), 2); len(lines) > most {
		more := len(lines) - most + 1
		lines = append(lines[:most-1], console.Cut(fmt.Sprintf("and %d more", more), width-1))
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
		lines = append(lines, console.Cut(line, width))
	}
	return lines
}

// lines are what is shown, at most so wide.
func (s *screen) lines(all []progress.Status, width int) []string {
	table := s.table(all, width)
	if s.above == nil {
		return table
	}
	var lines []string
	for _, line := range s.above() {
		lines = append(lines, console.Cut(line, width))
	}
	return append(lines, table...)
}

// print writes the lines once, as wide as they are.
func (s *screen) print(all []progress.Status) error {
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
func (s *screen) table(all []progress.Status, width int) []string {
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
			j.Job.Short(), console.Clean(j.Name), j.State, jobview.DoneText(j), fmt.Sprint(j.Failed), fmt.Sprint(j.Agents), rate, left, keptText(j),
		})
	}
	return fit(rows, width)
}

type jobPaces map[jobs.JobID]*pace.Pace

// estimate records how far a job is, and returns its forecast.
func (all jobPaces) estimate(j progress.Status, now time.Time) pace.Estimate {
	p := all[j.Job]
	if p == nil {
		p = &pace.Pace{}
		all[j.Job] = p
	}
	if j.State == progress.StateUnknown {
		return pace.Estimate{}
	}
	p.Add(now, pace.Progress{Done: j.Done(), Open: j.Open, Running: j.Lent, Held: j.State != progress.StateRunning})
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
			row[columnName] = console.Cut(row[columnName], most)
		}
	}
	lines := make([]string, len(rows))
	for i, row := range rows {
		var b strings.Builder
		for _, c := range shown {
			fmt.Fprintf(&b, "%-*s  ", columnWidth(rows, c), row[c])
		}
		lines[i] = console.Cut(strings.TrimRight(b.String(), " "), width)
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
