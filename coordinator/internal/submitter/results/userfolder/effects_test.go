package userfolder

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

func TestCollectAppliesEffects(t *testing.T) {
	c := newCollector(t)
	must(t, os.WriteFile(filepath.Join(c.target, "input"), []byte("mine"), 0o600))
	effects := jobs.Effects{
		Executable: []string{"run"}, Deleted: []string{"input", "not-here", "../outside"}, EmptyFolders: []string{"a/b", ".git/x", "../up", "input/x"}, More: 2,
	}
	put(t, c.f, 0, results.Result{Status: ledger.Accepted, Outcome: record.Outcome{
		Stderr: []byte("text\n" + jobs.EffectsLine(effects.Encode())), Files: []record.File{{Path: "plain"}, {Path: "run"}},
	}})
	got, err := Collect(c.f, c.target, Options{Replace: true})
	if want := (Collected{Files: 2, Undeleted: []string{"input"}, Unlisted: 2}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	for name, want := range map[string]bool{"input": false, "plain": false, "run": runtime.GOOS != "windows", "a/b": true} {
		if info, err := os.Stat(filepath.Join(c.target, name)); err != nil || results.IsExecutable(info.Mode()) != want {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
	if entries, err := os.ReadDir(c.target); len(entries) != 4 || err != nil {
		t.Errorf("got %v, %v", entries, err)
	}
	var stdout, stderr strings.Builder
	if must(t, c.f.CopyOutput(0, &stdout, &stderr)); stderr.String() != "text\n" {
		t.Errorf("standard error is %q", &stderr)
	}
}

// newLog returns a write-ahead log with pages of four bytes. Each frame is a page number, the size after a commit or 0, and a salt.
func newLog(frames [][3]uint32, pages ...string) []byte {
	numbers := func(b []byte, values ...uint32) []byte {
		for _, v := range values {
			b = binary.BigEndian.AppendUint32(b, v)
		}
		return b
	}
	log := numbers(nil, 0x377f0682, 3007000, 4, 0, 7, 7, 0, 0)
	for i, f := range frames {
		log = append(numbers(log, f[0], f[1], f[2], f[2], 0, 0), pages[i]...)
	}
	return log
}

func TestOpeningADatabaseIsNoResult(t *testing.T) {
	// The third frame is not committed, and the fourth is from before the log was restarted.
	log := newLog([][3]uint32{{2, 0, 7}, {3, 3, 7}, {1, 0, 7}, {1, 3, 6}}, "BBBB", "CCCC", "xxxx", "yyyy")
	const damage = `the database's log "a.db-wal" is here and would damage it; close the program that has it open`
	for result, withheld := range map[string][]Withheld{
		"aaaaBBBBCCCC": nil, "aaaaBBBBCCCD": {{Path: "a.db", Reason: damage}}, "aaaaBBBB": {{Path: "a.db", Reason: damage}},
	} {
		c := newCollector(t)
		c.options.Replace = true
		must(t, os.WriteFile(filepath.Join(c.target, "a.db"), []byte("aaaabbbb"), 0o600))
		must(t, os.WriteFile(filepath.Join(c.target, "a.db-wal"), log, 0o600))
		c.collect(Collected{Withheld: withheld}, "a.db="+result+" a.db-shm=index")
		if got := contentOf(c.target, "a.db") + contentOf(c.target, "a.db-shm"); got != "aaaabbbbmissing" {
			t.Errorf("%s: the target has %q", result, got)
		}
	}
}

func FuzzEqualsMerged(f *testing.F) {
	f.Add(newLog([][3]uint32{{1, 1, 7}}, "AAAA"), []byte("AAAA"))
	f.Fuzz(func(t *testing.T, log, result []byte) {
		equal, err := equalsMerged(io.NewSectionReader(bytes.NewReader(result), 0, int64(len(result))), strings.NewReader("aaaa"), bytes.NewReader(log))
		if err != nil || equal && len(log) < logHeaderSize {
			t.Error(equal, err)
		}
	})
}

func TestALogGoesOnlyWithItsDatabase(t *testing.T) {
	const other = "a file with other content is already there"
	c := newCollector(t)
	must(t, os.WriteFile(filepath.Join(c.target, "a.db"), []byte("mine"), 0o600))
	c.collect(Collected{Withheld: []Withheld{{"a.db", other, true}, {"a.db-wal", "its database is not collected", false}}}, "a.db=new a.db-wal=log")
	c.collect(Collected{Withheld: []Withheld{{"a.db-wal", `it would change the database "a.db"`, true}}}, "a.db-wal=log")
	c.has("a.db=mine")
	c.collect(Collected{Files: 2}, "b.db=new b.db-wal=log")
	c.options.Replace = true
	c.collect(Collected{Files: 4}, "a.db=new a.db-wal=log b.db=newer b.db-wal=longer")
	c.has("a.db=new a.db-wal=log b.db=newer b.db-wal=longer")
}

func TestNoProgramIsCollectedIntoTheSearchPath(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("files have no executable bit here")
	}
	c := newCollector(t)
	t.Setenv("PATH", filepath.Join(c.target, "bin"))
	effects := jobs.Effects{Executable: []string{"bin/ls", "build/ls"}}
	put(t, c.f, 0, results.Result{Status: ledger.Accepted, Outcome: record.Outcome{
		Stderr: []byte(jobs.EffectsLine(effects.Encode())), Files: []record.File{{Path: "bin/ls"}, {Path: "build/ls"}},
	}})
	if got, err := Collect(c.f, c.target, c.options); err != nil || got.Files != 1 || len(got.Withheld) != 1 || got.Withheld[0].Path != "bin/ls" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestRepeatedNamesEqualFiles(t *testing.T) {
	c := newCollector(t)
	for unit, own := range []string{"a.txt", "b.txt"} {
		put(t, c.f, uint64(unit), results.Result{Status: ledger.Accepted, Outcome: record.Outcome{Files: []record.File{
			{Path: own, Data: []byte("done\n")},
			{Path: "empty"},
			{Path: "log.txt", Data: []byte("done\n")},
			{Path: "all.gz", Data: []byte("a\x00b")},
			{Path: "a.db-shm", Data: []byte("a")},
			{Path: "clash", Data: []byte(own)},
			{Path: "table.csv", Data: []byte("1\n")},
		}}})
	}
	if got, err := Repeated(c.f, []string{"table.csv"}); err != nil || !reflect.DeepEqual(got, []string{"all.gz", "log.txt"}) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestReplaceKeepsAProgramOnThePathAndADatabaseWithAHotJournal(t *testing.T) {
	c := newCollector(t)
	t.Setenv("PATH", c.target)
	for name, text := range map[string]string{"hot.db": "old", "hot.db-journal": hotJournalMagic + "pages", "idle.db": "old", "idle.db-journal": "\x00\x00"} {
		must(t, os.WriteFile(filepath.Join(c.target, name), []byte(text), 0o600))
	}
	files, want := []record.File{{Path: "hot.db", Data: []byte("new")}, {Path: "idle.db", Data: []byte("new")}}, []string{"hot.db"}
	if runtime.GOOS != "windows" {
		must(t, os.WriteFile(filepath.Join(c.target, "tool"), []byte("old"), 0o700))
		files, want = append(files, record.File{Path: "tool", Data: []byte("new")}), append(want, "tool")
	}
	put(t, c.f, 0, results.Result{Status: ledger.Accepted, Outcome: record.Outcome{Files: files}})
	got, err := Collect(c.f, c.target, Options{Replace: true})
	var withheld []string
	for _, file := range got.Withheld {
		withheld = append(withheld, file.Path)
	}
	if err != nil || got.Files != 1 || !reflect.DeepEqual(withheld, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestReplaceKeepsAnInputThatChangedAfterTheSubmission(t *testing.T) {
	c, submitted := newCollector(t), time.Now().Add(-time.Hour)
	var files []record.File
	for _, name := range []string{"changed", "earlier-result", "no-input", "unchanged"} {
		c.write(name, name)
		files = append(files, record.File{Path: name, Data: []byte("new")})
	}
	must(t, os.Chtimes(filepath.Join(c.target, "earlier-result"), time.Time{}, submitted.Add(-time.Hour)))
	put(t, c.f, 0, results.Result{Status: ledger.Accepted, Outcome: record.Outcome{Files: files}})
	isInput := func(name string, _ jobs.Digest) (bool, bool) {
		return name == "unchanged", name == "unchanged" || name == "no-input"
	}
	got, err := Collect(c.f, c.target, Options{Replace: true, IsInput: isInput, Submitted: submitted})
	if err != nil || got.Files != 3 || len(got.Withheld) != 1 || got.Withheld[0].Path != "changed" || got.Withheld[0].Replaceable {
		t.Errorf("got %+v, %v", got, err)
	}
}
