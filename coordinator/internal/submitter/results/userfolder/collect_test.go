package userfolder

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// putFiles gives each unit one file, whose content is "new".
func putFiles(t *testing.T, f *results.Folder, names ...string) {
	t.Helper()
	for unit, name := range names {
		put(t, f, uint64(unit), results.Result{Status: ledger.Accepted, Outcome: record.Outcome{Files: []record.File{{Path: name, Data: []byte("new")}}}})
	}
}

func contentOf(name ...string) string {
	text, err := os.ReadFile(filepath.Join(name...))
	if err != nil {
		return "missing"
	}
	return string(text)
}

// collector collects one set of results after another from the same folder.
type collector struct {
	*testing.T
	f       *results.Folder
	target  string
	options Options
}

func newCollector(t *testing.T) *collector {
	return &collector{t, open(t, t.TempDir(), squares), t.TempDir(), Options{Written: provenance.Store{Dir: t.TempDir()}}}
}

// collect takes the files of each unit as "path=content path=content".
func (c *collector) collect(want Collected, units ...string) {
	c.Helper()
	c.f.Rows().Clear()
	for unit, files := range units {
		r := results.Result{Status: ledger.Accepted}
		for file := range strings.FieldsSeq(files) {
			name, text, _ := strings.Cut(file, "=")
			r.Outcome.Files = append(r.Outcome.Files, record.File{Path: name, Data: []byte(text)})
		}
		put(c.T, c.f, uint64(unit), r)
	}
	if got, err := Collect(c.f, c.target, c.options); err != nil || !reflect.DeepEqual(got, want) {
		c.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

// has compares the target with a list of "folder/" and "path=content".
func (c *collector) has(want string) {
	c.Helper()
	var got []string
	must(c.T, fs.WalkDir(os.DirFS(c.target), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			got = append(got, name+"/")
		} else if err == nil && e.Type().IsRegular() {
			got = append(got, name+"="+contentOf(c.target, name))
		}
		return err
	}))
	if got := strings.Join(got[1:], " "); got != want {
		c.Errorf("the target has %q, want %q", got, want)
	}
}

func (c *collector) write(name, text string) { writeText(c.T, filepath.Join(c.target, name), text) }

func TestCollectDeliversAllThatDoesNotClash(t *testing.T) {
	c := newCollector(t)
	c.options.Except = []string{"skipped"}
	const fileAndFolder = `unit 0 wrote "d" as a file and unit 1 as a folder`
	c.collect(Collected{Files: 5, Withheld: []Withheld{
		{Path: "d", Reason: fileAndFolder}, {Path: "d/e/f", Reason: fileAndFolder}, {Path: "x", Reason: "unit 0 and unit 2 wrote different contents"},
	}}, "log= out/a=1 same=s x=1 d=1 skipped=1", "log= out/b=2 same=s x=1 d/e/f=1 d.txt=3", "x=2 skipped=2")
	c.has("d.txt=3 log= out/ out/a=1 out/b=2 same=s")
}

func TestCollectIgnoresCaseOnWindows(t *testing.T) {
	c := newCollector(t)
	if c.f.System != runtime.GOOS {
		t.Errorf("the folder follows the naming rules of %q", c.f.System)
	}
	c.f.System = "windows"
	c.collect(Collected{Withheld: []Withheld{
		{Path: "a", Reason: `unit 0 and unit 1 wrote different contents, and "A" is the same name on this system`},
	}}, "a=1", "A=2")
}

func TestCollectOverwritesOnlyWithReplace(t *testing.T) {
	c := newCollector(t)
	c.write("a", "old")
	c.collect(Collected{Files: 1, Withheld: []Withheld{{"a", otherContent, true}}}, "a=new b=new")
	c.has("a=old b=new")
	c.options.Replace = true
	c.collect(Collected{Files: 2}, "a=new b=new")
	c.has("a=new b=new")
	if info, err := os.Stat(filepath.Join(c.target, "a")); runtime.GOOS != "windows" && (err != nil || info.Mode() != 0o600) {
		t.Errorf("the file's permissions have changed: %v, %v", info, err)
	}
}

func TestStaleFiles(t *testing.T) {
	c := newCollector(t)
	c.write("mine", "1")
	for range 2 {
		c.collect(Collected{Files: 7}, "mine=1 kept=1 edited=1 deleted=1 clash=1 d/e/f=1 d/g=1")
	}
	c.write("edited", "2")
	must(t, os.Remove(filepath.Join(c.target, "deleted")))
	next, clash := []string{"kept=1 clash=2", "clash=3"}, []Withheld{{Path: "clash", Reason: "unit 0 and unit 1 wrote different contents"}}
	c.collect(Collected{Files: 1, Withheld: clash, Stale: []string{"clash", "d/e/f", "d/g", "edited"}}, next...)
	c.options.Replace = true
	c.collect(Collected{Files: 1, Withheld: clash, Removed: 2, Stale: []string{"clash", "edited"}}, next...)
	c.has("clash=1 edited=2 kept=1 mine=1")
	c.write("deleted", "1")
	c.collect(Collected{Removed: 2, Stale: []string{"edited"}})
	c.has("deleted=1 edited=2 mine=1")
}

func TestFilesFromAnotherResultsFolderAreNotStale(t *testing.T) {
	c := newCollector(t)
	c.options.Replace = true
	c.collect(Collected{Files: 1}, "a=1")
	c.f = open(t, t.TempDir(), squares)
	c.collect(Collected{Files: 1}, "b=1")
	c.has("a=1 b=1")
}

func TestReplaceRemovesOnlyStaleObstacles(t *testing.T) {
	c := newCollector(t)
	c.collect(Collected{Files: 3}, "a=1 b/x=1 c/x=1")
	c.write("c/mine", "1")
	c.write("d", "1")
	const next = "a/x=2 b=2 c=2 d/x=2"
	withheld := []Withheld{
		{"a/x", `the file "a" is in the way`, true},
		{"b", `the folder "b" is in the way`, true},
		{"c", `the folder "c" is in the way`, false},
		{"d/x", `the file "d" is in the way`, false},
	}
	c.collect(Collected{Withheld: withheld, Stale: []string{"a", "b/x", "c/x"}}, next)
	c.options.Replace = true
	c.collect(Collected{Files: 2, Withheld: withheld[2:], Removed: 3}, next)
	c.has("a/ a/x=2 b=2 c/ c/mine=1 d=1")
}

func TestCollectAndLinks(t *testing.T) {
	c, outside := newCollector(t), t.TempDir()
	c.options.Replace = true
	c.write("real/mine", "1")
	c.write(".git/hooks/mine", "1")
	for link, to := range map[string]string{"out": outside, "in": "real", "file": "real/mine", "hooks": ".git"} {
		if err := os.Symlink(filepath.FromSlash(to), filepath.Join(c.target, link)); err != nil {
			t.Skip("no symbolic links here:", err)
		}
	}
	c.collect(Collected{Files: 1, Withheld: []Withheld{
		{Path: "file", Reason: `the link "file" is in the way`},
		{Path: "hooks/a", Reason: `the link "hooks" leads to ".git", and ".git" is reserved for version control`},
		{Path: "out/a", Reason: `the link "out" is not a relative link to a folder inside the target folder`},
	}}, "out/a=2 in/a=2 file=2 hooks/a=2")
	c.has(".git/ .git/hooks/ .git/hooks/mine=1 real/ real/a=2 real/mine=1")
	if contentOf(outside, "a") != "missing" {
		t.Error("a file was written outside the target")
	}
}

func TestFilesThatWereTheUsersAreNeverRemoved(t *testing.T) {
	c := newCollector(t)
	c.options.Replace = true
	c.write("mine", "1")
	c.collect(Collected{Files: 3}, "mine=2 edited=2 created=2")
	c.write("edited", "1")
	c.collect(Collected{Files: 3}, "mine=3 edited=3 created=3")
	c.collect(Collected{Removed: 1, Stale: []string{"edited", "mine"}})
	c.has("edited=3 mine=3")
}

func TestInputsAreNotStale(t *testing.T) {
	c := newCollector(t)
	c.options.Replace = true
	c.collect(Collected{Files: 3}, "input=1 unknown=1 stale=1")
	c.options.IsInput = func(name string, _ jobs.Digest) (bool, bool) { return name == "input", name != "unknown" }
	c.collect(Collected{Removed: 1, Stale: []string{"unknown"}})
	c.has("input=1 unknown=1")
}

func TestCollectDoesNotOverwriteTheTable(t *testing.T) {
	c := newCollector(t)
	c.write("t.csv", "table")
	c.options.Replace, c.options.Table = true, filepath.Join(c.target, "t.csv")
	c.collect(Collected{Files: 1, Withheld: []Withheld{{Path: "t.csv", Reason: "it would overwrite the table"}}}, "t.csv=1 a=1")
	c.has("a=1 t.csv=table")
}

func TestCollectFlushesFilesThatWereThere(t *testing.T) {
	c := newCollector(t)
	c.write("same", "new")
	c.write("other", "old")
	putFiles(t, c.f, "same", "other", "sub/added")
	var got []string
	c.options.Replace = true
	c.options.Flush = func(_ *os.Root, names []string) error {
		got = slices.Sorted(slices.Values(names))
		return os.ErrDeadlineExceeded
	}
	_, err := Collect(c.f, c.target, c.options)
	if !errors.Is(err, os.ErrDeadlineExceeded) || !slices.Equal(got, []string{"other", "same", "sub/added"}) {
		t.Errorf("flushed %q: %v", got, err)
	}
}
