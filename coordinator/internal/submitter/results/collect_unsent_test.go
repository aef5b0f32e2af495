package results

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestCollectSavesTheFilesAtRisk(t *testing.T) {
	const files = "a.0=1 b.1=1 in.csv=1 new.0=1 out.csv=1 same.0=old"
	for name, c := range map[string]struct {
		options                       UnsentOptions
		sent, unsent, evidence, saved string
	}{
		"no evidence":          {unsent: "a.0 b.1 in.csv out.csv"},
		"looked for":           {UnsentOptions{Rewritten: []string{"new.0"}}, "in.csv", "a.0 b.1 out.csv", LookedFor("new.0"), "a.0 b.1 out.csv"},
		"another unit's input": {UnsentOptions{Rewritten: []string{"a.0"}}, "a.0 b.1", "a.0 b.1 in.csv out.csv", LookedFor("a.0"), "a.0 b.1 in.csv out.csv"},
		"only some are sent":   {UnsentOptions{}, "b.1", "a.0 in.csv out.csv", `a unit updated its input "b.1", but no unit got "a.0"`, "a.0"},
		"all are observed":     {UnsentOptions{AllObserved: true}, "b.1", "a.0 in.csv out.csv", "", ""},
		"provisional":          {UnsentOptions{BackUpAll: true}, "a.0 b.1", "in.csv out.csv", "", "in.csv out.csv"},
	} {
		t.Run(name, func(t *testing.T) {
			to := newCollector(t)
			for name := range strings.FieldsSeq("a.0 b.1 in.csv out.csv same.0") {
				to.write(name, "old")
			}
			c.options.BackupFolder, c.options.IsSent = "z", func(name string) bool { return slices.Contains(strings.Fields(c.sent), name) }
			to.options.Replace, to.options.Unsent = true, &c.options
			want := Unsent{Files: strings.Fields(c.unsent), Evidence: c.evidence}
			if c.saved != "" {
				want.BackupFolder = "z"
			}
			to.collect(Collected{Files: 6, Unsent: want}, files)
			saved, err := filepath.Glob(filepath.Join(to.target, "z", "*"))
			for i, backup := range saved {
				if saved[i] = filepath.Base(backup); contentOf(backup) != "old" {
					t.Errorf("%s is not the earlier version", backup)
				}
			}
			if got := strings.Join(saved, " "); got != c.saved || err != nil {
				t.Errorf("saved %q, %v", got, err)
			}
		})
	}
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

func TestCollectSavesEveryVersion(t *testing.T) {
	c := newCollector(t)
	c.options.Replace, c.options.Unsent = true, &UnsentOptions{Rewritten: []string{"a"}, BackupFolder: "z"}
	for _, text := range []string{"1", "2", "3"} {
		c.write("a", text)
		c.collect(Collected{Files: 1, Unsent: Unsent{[]string{"a"}, LookedFor("a"), "z"}}, "a=new")
	}
	c.has("a=new z/ z/a=1 z/a.~2~=2 z/a.~3~=3")
}
