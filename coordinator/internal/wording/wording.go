// Package wording formats names, times and shares the same way in gridctl, the grid client and the web UI.
package wording

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
)

// Suggest returns what of the known names somebody may have meant, at most three: cobra's own idea of what is
// near, which it has for commands.
func Suggest(typed string, known []string) []string {
	const most = 3
	names := &cobra.Command{SuggestionsMinimumDistance: 2}
	for _, name := range known {
		names.AddCommand(&cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}})
	}
	near := names.SuggestionsFor(typed)
	return near[:min(len(near), most)]
}

// Either returns such as "a, b or c".
func Either(names []string) string {
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// Minute returns a moment as people's output has it, in their own time zone.
func Minute(t time.Time) string { return t.Local().Format("2006-01-02 15:04") }

// ZonedMinute is Minute with the name of the time zone, for a text that may be read on another machine.
func ZonedMinute(t time.Time) string { return t.Local().Format("2006-01-02 15:04 MST") }

// Percent formats a share from 0 to 1 with one decimal, as the Grafana dashboards do.
func Percent(share float64) string {
	if share > 0 && share < 0.0005 {
		return "< 0.1 %"
	}
	return fmt.Sprintf("%.1f %%", 100*share)
}

// Amount formats hours, energy or money with two decimals. The first job of a grid does not round to zero.
func Amount(n float64) string {
	if n != 0 && math.Abs(n) < 0.005 {
		return "<0.01"
	}
	return fmt.Sprintf("%.2f", n)
}

// QuotePath quotes a path for a suggested command. It prefers double quotes, which every shell understands.
func QuotePath(path string) string {
	if strings.ContainsAny(path, "$`\"!") { // A Unix shell interprets these even within double quotes.
		return program.QuoteArgument(path)
	}
	if strings.ContainsAny(path, " \t&;()'*?[{<>|#") {
		return `"` + path + `"`
	}
	return path
}
