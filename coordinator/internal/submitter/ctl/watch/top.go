package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"idlegrid/agent/peer"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/pace"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

type topOptions struct {
	looks    int // 0: until it is ended
	interval time.Duration
}

// NewTopCommand returns gridctl top.
func NewTopCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var o topOptions
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Watch the pool and your jobs, the busiest first",
		Long: "top shows the pool and your jobs; operators see all jobs. On a terminal it refreshes until you press q or\n" +
			"Ctrl-C. Press s to change the order, / to filter by name, ID or state, and Esc to clear the filter. Without a\n" +
			"terminal it prints once, or -n times.\n\n" +
			"Cores used are those of the agents that work on these jobs. Speed and time left appear once enough units\n" +
			"have finished. It also works while the coordinator is off.",
		Example: "  gridctl top\n  gridctl top -n 10 --interval 1m >>grid.log",
		Args:    cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case o.looks < 0:
				return jobs.Errorf(jobs.Invalid, "-n %d: expected a number above 0", o.looks)
			case o.interval < progress.PollEvery:
				return jobs.Errorf(jobs.Invalid, "--interval %s: expected at least %s", o.interval, progress.PollEvery)
			}
			return login.WithGrid(cmd.Context(), func(g *gridclient.Client) error { return runTop(cmd.Context(), con, g, o) })
		},
	}
	cmd.Flags().IntVarP(&o.looks, "number", "n", 0, "exit after this many refreshes (default: on a terminal never, else 1)")
	cmd.Flags().DurationVar(&o.interval, "interval", 2*time.Second, "time between two looks")
	return cmd
}

func runTop(ctx context.Context, con *console.Console, g *gridclient.Client, o topOptions) error {
	monitor, err := job.WatchAll(ctx, g)
	if err != nil {
		return err
	}
	f := topPoller(g.Conn, monitor)
	if !console.IsTerminal(con.Stdout) || !takesEscapes(con.Stdout) {
		return printTop(ctx, con, f, o)
	}
	return drawTop(ctx, con, f, o)
}

// printTop writes what it sees, one look below the other.
func printTop(ctx context.Context, con *console.Console, poll func(context.Context) topLook, o topOptions) error {
	s, all := newScreen(con.Stdout), &topView{}
	s.numeric = true
	ticker := time.NewTicker(o.interval)
	defer ticker.Stop()
	for n := 1; ; n++ {
		l := poll(ctx)
		if ctx.Err() != nil {
			return nil // who watches has seen enough
		}
		if l.refusal != nil {
			return l.refusal
		}
		s.above = func() []string { return []string{s.summary(l), ""} }
		if err := s.print(all.of(l.jobs)); err != nil || n == max(o.looks, 1) {
			return err
		}
		await.Next(ctx, ticker.C)
	}
}

// drawTop draws what it sees anew in place: at each look, and when a key or another size of the terminal asks for it.
func drawTop(ctx context.Context, con *console.Console, poll func(context.Context) topLook, o topOptions) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	var looking sync.WaitGroup
	defer looking.Wait()
	defer cancel()
	keys, leave, err := readKeys(ctx, con)
	if err != nil {
		return err
	}
	s, v := newScreen(con.Stdout), &topView{}
	defer func() { err = errors.Join(err, s.end(), leave()) }()
	if keys != nil {
		s.below = func() []string { return []string{v.foot()} }
	}
	resized, unsubscribe := resizes()
	defer unsubscribe()
	ticker := time.NewTicker(o.interval)
	defer ticker.Stop()
	looks := make(chan topLook)
	look := func() {
		looking.Go(func() {
			select {
			case looks <- poll(ctx):
			case <-ctx.Done():
			}
		})
	}
	var l topLook
	look()
	for n, due, under := 0, false, true; ; {
		select {
		case <-ctx.Done():
			return nil // who watches has seen enough
		case l = <-looks:
			n, under = n+1, false
		case <-ticker.C:
			due = true
		case text := <-keys:
			v.keys(text)
		case <-resized:
		}
		if v.quit || l.refusal != nil {
			return l.refusal
		}
		if n > 0 {
			s.above = func() []string { return []string{s.summary(l), ""} }
			if err := s.show(v.of(l.jobs)); err != nil || n == o.looks {
				return err
			}
		}
		if due && !under {
			due, under = false, true
			look()
		}
	}
}

// topLook is the pool and the jobs at a moment.
type topLook struct {
	members []peer.Member
	jobs    []progress.Status
	runs    []progress.Status // each manifest by itself, for sums in which a retry must count once
	refusal error             // ends the command
}

// topPoller returns the function that polls the pool and all jobs.
func topPoller(conn *connection.Conn, monitor *job.Monitor) func(context.Context) topLook {
	return func(ctx context.Context) topLook {
		look := topLook{}
		for _, s := range monitor.Poll(ctx) {
			look.jobs = append(look.jobs, s.Status)
			look.runs = append(look.runs, s.Runs.Statuses[0])
		}
		look.members, look.refusal = conn.Members(), monitor.Refusal()
		return look
	}
}

// readKeys returns the typed keys, or nil without a terminal. Only the end of the process ends the reading.
func readKeys(ctx context.Context, con *console.Console) (keys <-chan string, leave func() error, err error) {
	fd, isTyped := con.InputTerminal()
	if !isTyped {
		return nil, func() error { return nil }, nil
	}
	before, err := term.MakeRaw(fd)
	if err != nil {
		return nil, nil, fmt.Errorf("read keys: %w", err)
	}
	typed := make(chan string)
	go func() {
		for part := make([]byte, 256); ; {
			n, err := con.Stdin.Read(part)
			if err != nil {
				return
			}
			select {
			case typed <- string(part[:n]):
			case <-ctx.Done():
				return
			}
		}
	}()
	return typed, func() error { return term.Restore(fd, before) }, nil
}

// byActivity sorts jobs: those first of which most is lent, then those that are open, then the newest.
func byActivity(all []progress.Status) {
	open := func(s progress.Status) int {
		if s.State == progress.StateRunning || s.State == progress.StateUnknown {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(all, func(x, y progress.Status) int {
		return cmp.Or(cmp.Compare(open(y), open(x)), cmp.Compare(y.Lent, x.Lent), y.Created.Compare(x.Created))
	})
}

// summary returns such as "5 agents, 12 cores offered, 6 used, 3 running jobs, 8 units lent, 2.5 units/s, 97 % useful".
func (s *screen) summary(l topLook) string {
	agents, cores, running := 0, 0, 0
	for _, m := range l.members {
		if m.Role == peer.Agent {
			agents, cores = agents+1, cores+m.Cores
		}
	}
	var lent uint64
	rate, useful, spent := 0.0, 0.0, 0.0
	now := s.now()
	for _, j := range l.runs {
		rate += s.runs.estimate(j, now).Rate
		useful, spent = useful+j.CPU, spent+j.Spent
		if j.State == progress.StateRunning {
			running, lent = running+1, lent+j.Lent
		}
	}
	parts := []string{
		program.Count(agents, "agent"), program.Count(cores, "core") + " offered", fmt.Sprintf("%d used", l.used()), program.Count(running, "running job"),
		program.Count(lent, "unit") + " lent",
	}
	if rate > 0 && s.numeric {
		parts = append(parts, fmt.Sprintf("%.3g units/s", rate))
	} else if rate > 0 {
		parts = append(parts, pace.Speed(rate))
	}
	if spent > 0 {
		parts = append(parts, fmt.Sprintf("%.0f %% of CPU time useful", 100*min(useful/spent, 1)))
	}
	return strings.Join(parts, ", ")
}

// used returns how many of the cores offered work for these jobs: those of agents that have borrowed units, and of no
// job more than it has units lent.
func (l topLook) used() (cores uint64) {
	offered := map[jobs.AgentID]uint64{}
	for _, m := range l.members {
		offered[m.ID] = uint64(m.Cores) // which are at least 0
	}
	busy := map[jobs.AgentID]bool{}
	for _, j := range l.runs {
		if j.State != progress.StateRunning {
			continue
		}
		var most uint64
		for id := range slices.Chunk([]byte(j.Lessees), len(jobs.AgentID{})) {
			busy[jobs.AgentID(id)] = true
			most += offered[jobs.AgentID(id)]
		}
		cores += min(j.Lent, most)
	}
	var all uint64
	for id := range busy {
		all += offered[id]
	}
	return min(cores, all)
}
