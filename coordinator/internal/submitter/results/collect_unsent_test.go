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
		options UnsentOptions
		sent    string
		want    Unsent
		saved   string
	}{
		"no evidence":          {want: Unsent{Files: []string{"a.0", "b.1", "in.csv", "out.csv"}}},
		"looked for":           {UnsentOptions{Rewritten: []string{"new.0"}}, "in.csv", Unsent{[]string{"a.0", "b.1", "out.csv"}, LookedFor("new.0"), "z"}, "a.0 b.1 out.csv"},
		"another unit's input": {UnsentOptions{Rewritten: []string{"a.0"}}, "a.0 b.1", Unsent{[]string{"a.0", "b.1", "in.csv", "out.csv"}, LookedFor("a.0"), "z"}, "a.0 b.1 in.csv out.csv"},
		"only some are sent":   {UnsentOptions{}, "b.1", Unsent{[]string{"a.0", "in.csv", "out.csv"}, `a unit updated its input "b.1", but no unit got "a.0"`, "z"}, "a.0"},
		"provisional":          {UnsentOptions{BackUpAll: true}, "a.0 b.1", Unsent{[]string{"in.csv", "out.csv"}, "", "z"}, "in.csv out.csv"},
	} {
		t.Run(name, func(t *testing.T) {
			to := newCollector(t)
			for name := range strings.FieldsSeq("a.0 b.1 in.csv out.csv same.0") {
				to.write(name, "old")
			}
			c.options.BackupFolder, c.options.IsSent = "z", func(name string) bool { return slices.Contains(strings.Fields(c.sent), name) }
			to.options.Replace, to.options.Unsent = true, &c.options
			to.collect(Collected{Files: 6, Unsent: c.want}, files)
			to.collect(Collected{Files: 6, Unsent: c.want}, strings.ReplaceAll(strings.ReplaceAll(files, "=1", "=2"), "new.0=2", "new.0=1"))
			saved, err := filepath.Glob(filepath.Join(to.target, "z", "*"))
			for i, backup := range saved {
				if saved[i] = filepath.Base(backup); contentOf(backup) != "old" {
					t.Errorf("%s is not the first version", backup)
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
