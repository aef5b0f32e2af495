package results

import (
	"testing"

	"idlegrid/jobs"
)

func TestCollectKeepsTheFilesThatUnitsLookedFor(t *testing.T) {
	c := newCollector(t)
	for _, name := range []string{"b.json", "c.json", "input.json", "plot.png"} {
		c.write(name, "old")
	}
	c.write("same.json", "1")
	c.options.Unsent = &UnsentOptions{Rewritten: []string{"a.json", "c.json"}, BackupFolder: "backup"}
	c.options.IsInput = func(name string, _ jobs.Digest) (isInput, certain bool) { return name == "input.json", true }
	const files = "a.json=1 b.json=1 c.json=1 input.json=1 plot.png=1 same.json=1"
	want := Collected{Files: 2, Unsent: Unsent{Files: []string{"b.json", "c.json", "plot.png"}, AtRisk: []string{"b.json", "c.json"}, Example: "c.json"}}
	for _, name := range []string{"b.json", "c.json", "input.json", "plot.png"} {
		want.Withheld = append(want.Withheld, Withheld{name, otherContent, true})
	}
	c.collect(want, files)
	c.has("a.json=1 b.json=old c.json=old input.json=old plot.png=old same.json=1")

	c.options.Replace, want.Files, want.Withheld, want.Unsent.BackupFolder = true, 6, nil, "backup"
	c.collect(want, files)
	c.has("a.json=1 b.json=1 backup/ backup/b.json=old backup/c.json=old c.json=1 input.json=1 plot.png=1 same.json=1")

	want.Unsent = Unsent{Files: []string{"b.json"}, AtRisk: []string{"b.json"}, Example: "a.json", BackupFolder: "backup"}
	c.collect(want, "a.json=1 b.json=2 c.json=1 input.json=1 plot.png=1 same.json=1")
	c.has("a.json=1 b.json=2 backup/ backup/b.json=old backup/c.json=old c.json=1 input.json=1 plot.png=1 same.json=1")
}

func TestCollectOverwritesNothingWithoutItsBackup(t *testing.T) {
	c := newCollector(t)
	c.write("a.json", "old")
	c.write("backup", "in the way")
	c.options.Replace, c.options.Unsent = true, &UnsentOptions{Rewritten: []string{"a.json"}, BackupFolder: "backup"}
	putFiles(t, c.f, "a.json")
	if _, err := c.f.Collect(c.target, c.options); err == nil {
		t.Error("the failed backup gave no error")
	}
	c.has("a.json=old backup=in the way")
}
