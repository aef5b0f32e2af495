package operate

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/quantity"
)

// NewSavingsCommand returns gridctl savings.
func NewSavingsCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var since, until string
	cmd := &cobra.Command{
		Use:   "savings",
		Short: "Show CPU-hours, energy, and what they would have cost elsewhere",
		Long: "savings shows the CPU-hours of your jobs, or of all jobs for an operator. It lists them by\n" +
			"outcome, with the energy that they used, its cost and CO2, and what the useful ones would have cost\n" +
			"elsewhere.\n\n" +
			"  useful    of accepted results\n" +
			"  repeated  of units that ran twice\n" +
			"  failed    of units that failed\n" +
			"  lost      of runs that were evicted, since their last checkpoint\n" +
			"  overhead  of agents themselves: checkpoints, transfers, records\n" +
			"  goodput   the useful share of all\n\n" +
			"Operators also see the share of idle time harvested, as in the web UI and Grafana. It is the useful time\n" +
			"divided by all idle time, including that of desktops that were asleep or off. Utilisation is all CPU time\n" +
			"divided by the time that agents offered.\n\n" +
			"Energy is the extra power of busy cores, plus the idle power of PCs while the grid keeps them awake.\n" +
			"Operators also see a line (no job), for PCs that were kept awake without work. The assumptions are set in\n" +
			"the coordinator's coordinator.yaml, and shown. Formulas, and what is not counted: deploy/docs/monitor.md.\n\n" +
			"-o csv has a line a submitter. A name that a spreadsheet would take for a formula has a ' before it.",
		Example: "  gridctl savings\n  gridctl savings --since 2026-10-01 --until 2026-11-01 -o csv >october.csv",
		Args:    cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			from, to, err := span(since, until, time.Now())
			if err != nil {
				return err
			}
			return login.WithConn(cmd.Context(), func(g *connection.Conn) error { return showSavings(cmd.Context(), con, g, from, to) })
		},
	}
	cmdline.OutputFlag(cmd, &con.Format, console.FormatCSV)
	cmd.Flags().StringVar(&since, "since", fmt.Sprintf("%dd", accounts.DefaultPeriod/day24), "`TIME` ago, such as 30d or 12h, or a day such as 2026-11-01")
	cmd.Flags().StringVar(&until, "until", "", "`TIME` at which the period ends, written like --since (default: now)")
	return cmd
}

func showSavings(ctx context.Context, con *console.Console, g *connection.Conn, from, to time.Time) error {
	reply, err := g.Accounts(ctx, from, to)
	if err != nil {
		return err
	}
	v, err := newSavingsView(reply, from, to)
	if err != nil {
		return err
	}
	if len(v.Submitters) == 0 {
		con.Infof("no CPU time is accounted for from %s to %s", wording.Minute(from), wording.Minute(to))
	}
	return con.Show(v.data())
}

// span returns what --since and --until mean.
func span(since, until string, now time.Time) (from, to time.Time, err error) {
	const kept = accounts.KeepRows
	if from, err = moment("--since", since, now); err != nil {
		return from, to, err
	}
	if to = now; until != "" {
		if to, err = moment("--until", until, now); err != nil {
			return from, to, err
		}
	}
	switch {
	case now.Sub(from) > kept:
		err = jobs.WithHint(jobs.Errorf(jobs.Invalid, "--since %s: accounts are kept for %d days", console.Clip(since), kept/day24),
			"ask for a shorter time")
	case !to.After(from):
		err = jobs.WithHint(jobs.Errorf(jobs.Invalid, "from %s to %s is no time", wording.Minute(from), wording.Minute(to)),
			"--since has to be before --until, which is now unless it is given")
	case to.After(now.Add(day24)):
		err = jobs.Errorf(jobs.Invalid, "--until %s: that is in the future", console.Clip(until))
	}
	return from, to, err
}

const day24 = 24 * time.Hour

// moment reads a time ago, or a day, which means its midnight here.
func moment(flag, text string, now time.Time) (time.Time, error) {
	if t, err := time.ParseInLocation(time.DateOnly, text, time.Local); err == nil {
		return t, nil
	}
	ago, err := quantity.ParseDuration(text)
	if err != nil || ago < 0 {
		return now, jobs.Errorf(jobs.Invalid, "%s %s: expected a time ago, such as 30d or 12h, or a day, such as 2026-11-01", flag, console.Clip(text))
	}
	return now.Add(-ago), nil
}

// data returns the view as each format has it.
func (v *savingsView) data() console.Data {
	d := console.Data{Value: v, CSV: v.csv(), Sections: v.sections()}
	for _, s := range v.Submitters {
		d.Names = append(d.Names, s.Name)
	}
	return d
}

// sections are the tables for people.
func (v *savingsView) sections() []console.Section {
	var out []console.Section
	if len(v.Submitters) > 0 {
		out = append(out, hoursSection(append(slices.Clone(v.Submitters), v.Total)))
	}
	if idle := v.Idle; idle != nil {
		out = append(out, console.Section{Title: "Share of idle time harvested: " + wording.Percent(idle.HarvestedShare), Rows: rightAligned(1, [][]string{
			{"IDLE TIME", "CORE-HOURS"},
			{"harvested", wording.Amount(idle.Harvested)},
			{"used without result", wording.Amount(idle.Wasted)},
			{"on, but unused", wording.Amount(idle.Unused)},
			{"asleep or off", wording.Amount(idle.Offline)},
			{"total", wording.Amount(idle.CoreHours)},
		})})
	}
	if o := v.Offered; o != nil {
		out = append(out, console.Section{Title: "Core-hours that agents offered while the coordinator was on", Rows: rightAligned(0, [][]string{
			{"OFFERED", "USED", "UTILISATION"}, {wording.Amount(o.CoreHours), wording.Amount(o.UsedCPUHours), percent(o.UsedShare)},
		})})
	}
	lines := v.payers()
	if len(lines) == 0 {
		return append(out, v.assumed())
	}
	lines = append(lines, v.Total)
	currency := v.Settings.Currency
	if v.Total.Awake > 0 {
		awake := [][]string{{"SUBMITTER", "PC-HOURS"}}
		for _, s := range lines {
			awake = append(awake, []string{s.Name, wording.Amount(s.Awake)})
		}
		out = append(out, console.Section{Title: "Time for which the grid kept PCs awake", Rows: rightAligned(1, awake)})
	}
	energy := [][]string{{"SUBMITTER", "KWH", "COST " + currency, "CO2 KG"}}
	for _, s := range lines {
		energy = append(energy, []string{s.Name, wording.Amount(s.EnergyKWh), wording.Amount(s.EnergyCost), wording.Amount(s.CO2Kg)})
	}
	out = append(out, console.Section{Title: "Energy of all of it", Rows: rightAligned(1, energy)})
	for i, p := range v.Settings.Prices {
		rows := [][]string{{"SUBMITTER", "COST " + currency, "SAVED " + currency}}
		for _, s := range lines {
			rows = append(rows, []string{s.Name, wording.Amount(s.Elsewhere[i].Cost), wording.Amount(s.Elsewhere[i].Saved)})
		}
		title := fmt.Sprintf("The useful ones elsewhere: %s, %s %s a core-hour on %s", p.Name, exact(p.PerCoreHour), currency, p.Date)
		out = append(out, console.Section{Title: title, Rows: rightAligned(1, rows)})
	}
	return append(out, v.assumed())
}

func hoursSection(lines []savingsOf) console.Section {
	rows := [][]string{{"SUBMITTER", "USEFUL", "REPEATED", "FAILED", "LOST", "OVERHEAD", "GOODPUT"}}
	for _, s := range lines {
		rows = append(rows, []string{
			s.Name, wording.Amount(s.Useful), wording.Amount(s.Repeated), wording.Amount(s.Failed), wording.Amount(s.Lost), wording.Amount(s.Overhead), percent(s.Goodput),
		})
	}
	return console.Section{Title: "CPU-hours", Rows: rightAligned(1, rows)}
}

// assumed says what is reckoned with, and who says so.
func (v *savingsView) assumed() console.Section {
	s := v.Settings
	rows := [][]string{}
	add := func(key, value string) {
		from := "coordinator.yaml"
		if slices.Contains(s.Shipped, key) {
			from = "as in a new grid: nobody has set it"
		}
		rows = append(rows, []string{key, value, from})
	}
	add("watts_per_core", exact(s.WattsPerCore)+" W")
	add("watts_per_awake_pc", exact(s.WattsPerAwakePC)+" W")
	add("price_per_kwh", exact(s.PricePerKWh)+" "+s.Currency)
	add("co2_grams_per_kwh", exact(s.CO2PerKWh)+" g")
	add("prices", strconv.Itoa(len(s.Prices)))
	return console.Section{Title: "Assumptions; a PC's idle power counts only while the grid keeps it awake", Rows: rows}
}

// rightAligned pads the columns from one on, so that the digits of numbers stand below each other.
func rightAligned(from int, rows [][]string) [][]string {
	for c := from; c < len(rows[0]); c++ {
		widest := 0
		for _, row := range rows {
			widest = max(widest, len([]rune(row[c])))
		}
		for _, row := range rows {
			row[c] = strings.Repeat(" ", widest-len([]rune(row[c]))) + row[c]
		}
	}
	return rows
}

// exact is a setting as a file has it.
func exact(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }

func percent(share *float64) string {
	if share == nil {
		return "-"
	}
	return wording.Percent(*share)
}
