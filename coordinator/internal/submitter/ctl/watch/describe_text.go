package watch

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/terms"
	"idlegrid/coordinator/internal/wording"
)

// sections are the view for people.
func (v *describeView) sections() []console.Section {
	all := []console.Section{
		{Title: "Job", Rows: v.jobRows()},
		{Title: "Runs", Rows: terms.Rows(v.manifest, v.inputs)},
		{Title: "Records", Rows: v.shardRows()},
	}
	if len(v.Workers) > 0 {
		all = append(all, console.Section{Title: "Agents at work", Rows: v.workerRows()})
	}
	if len(v.Failures) > 0 {
		all = append(all, console.Section{Title: fmt.Sprintf("Failures (%d of %d)", len(v.Failures), v.shown.Failed), Rows: v.failureRows()})
	}
	return all
}

func (v *describeView) jobRows() [][]string {
	submitter := v.Submitter[:8]
	if v.mine {
		submitter += ", you"
	}
	kept := wording.Minute(v.Expires)
	if !keptUntilExpiry(v.shown) {
		kept = "an hour after it was " + v.shown.State
	}
	rows := [][]string{
		{"id", v.ID},
		{"name", v.Name},
		{"submitter", submitter},
		{"created", wording.Minute(v.Created)},
		{"results kept until", kept},
		{"state", v.shown.State},
		{"units", v.progressText()},
	}
	if v.shown.CPU > 0 {
		rows = append(rows, []string{"CPU", time.Duration(v.shown.CPU*float64(time.Second)).Round(time.Millisecond).String() + " of work that counts"})
	}
	return rows
}

// progressText returns such as "200: 120 accepted, 3 failed, 77 open, of which 8 are lent".
func (v *describeView) progressText() string {
	var parts []string
	add := func(n uint64, what string) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, what))
		}
	}
	add(v.shown.Accepted, "accepted")
	add(v.shown.Failed, "failed")
	add(v.shown.Open, "open")
	if v.shown.Open > 0 {
		add(v.shown.Lent, "of them lent")
	}
	add(v.shown.Differs, "with outcomes that differ")
	if len(parts) == 0 {
		return fmt.Sprint(v.shown.Units)
	}
	return fmt.Sprintf("%d: %s", v.shown.Units, strings.Join(parts, ", "))
}

func (v *describeView) shardRows() [][]string {
	rows := [][]string{{"SHARD", "STEWARD", "CLASS", "ANSWERS", "OPEN", "ACCEPTED", "FAILED"}}
	for _, shard := range v.Shards {
		if len(shard.Stewards) == 0 {
			rows = append(rows, []string{fmt.Sprint(shard.Shard), "none", "-", "-", "-", "-", "-"})
		}
		for _, s := range shard.Stewards {
			row := []string{fmt.Sprint(shard.Shard), s.short, s.Class, "no", "-", "-", "-"}
			if s.Answers {
				row = append(row[:3], "yes", fmt.Sprint(s.Open), fmt.Sprint(s.Accepted), fmt.Sprint(s.Failed))
			}
			rows = append(rows, row)
		}
	}
	if more := int(v.Manifest.Shards) - len(v.Shards); more > 0 {
		rows = append(rows, []string{"…", program.Count(more, "shard") + " more"})
	}
	return rows
}

func (v *describeView) workerRows() [][]string {
	rows := [][]string{{"AGENT", "CLASS"}}
	for _, w := range v.Workers {
		rows = append(rows, []string{w.ID[:8], cmp.Or(w.Class, "-")})
	}
	return rows
}

func (v *describeView) failureRows() [][]string {
	rows := [][]string{{"UNIT", "STATUS", "KIND", "ATTEMPTS", "AGENT", "TEXT"}}
	for _, f := range v.Failures {
		rows = append(rows, []string{fmt.Sprint(f.Unit), f.Status, f.Kind, fmt.Sprint(f.Attempts), f.Agent[:8], console.Brief(f.Text)})
	}
	return rows
}
