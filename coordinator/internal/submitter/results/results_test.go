package results

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

var squares = Job{ID: jobs.DigestOf([]byte("squares")), Name: "squares", Units: 20}

func open(t *testing.T, dir string, job Job) *Folder {
	t.Helper()
	f, err := Open(dir, job)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil && !errors.Is(err, fs.ErrClosed) {
			t.Error(err)
		}
	})
	return f
}

// reopen closes a folder and opens it again, as the next gridctl does.
func reopen(t *testing.T, f *Folder, job Job) *Folder {
	t.Helper()
	closeNow(t, f)
	return open(t, f.Dir(), job)
}

func closeNow(t *testing.T, f *Folder) {
	t.Helper()
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

func put(t *testing.T, f *Folder, unit uint64, r Result) {
	t.Helper()
	if err := f.Put(unit, &r); err != nil {
		t.Fatal(err)
	}
}

// success is a unit with everything that a unit may have.
func success() Result {
	return Result{
		Status: ledger.Accepted,
		Outcome: record.Outcome{
			ExitCode: 3, Stdout: []byte("out"), Stderr: []byte("err"),
			Files: []record.File{{Path: "z.txt", Data: []byte("z")}, {Path: "a/b/c.bin", Data: []byte{0, 1}}, {Path: "empty"}},
		},
		Times: jobs.Times{CPU: 1500 * time.Millisecond, Wall: 2 * time.Second}, Attempt: 1,
		Agent: jobs.AgentID{7}, Runtime: "wazero 1", Platform: "linux/amd64",
	}
}

// tree returns all files under dir with their content.
func tree(t *testing.T, dir string) map[string]string {
	t.Helper()
	return contentsOf(t, os.DirFS(dir))
}

func contentsOf(t *testing.T, folder fs.FS) map[string]string {
	t.Helper()
	files := make(map[string]string)
	err := fs.WalkDir(folder, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := fs.ReadFile(folder, name)
		files[name] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestPutWritesTheFolder(t *testing.T) {
	f := open(t, filepath.Join(t.TempDir(), "new", "folder"), squares)
	r := success()
	put(t, f, 17, r)
	files := tree(t, filepath.Join(f.Dir(), "units"))
	var meta Meta
	if err := json.Unmarshal([]byte(files["000017/meta.json"]), &meta); err != nil {
		t.Fatal(err)
	}
	delete(files, "000017/meta.json")
	want := map[string]string{
		"000017/stdout": "out", "000017/stderr": "err",
		"000017/out/z.txt": "z", "000017/out/a/b/c.bin": "\x00\x01", "000017/out/empty": "",
	}
	if len(files) != len(want) {
		t.Errorf("files %q, expected %q", files, want)
	}
	for name, content := range want {
		if got, ok := files[name]; !ok || got != content {
			t.Errorf("%s: %q, %t, expected %q", name, got, ok, content)
		}
	}
	if meta.Unit == nil || *meta.Unit != 17 || meta.Status != "accepted" || meta.ExitCode != 3 || meta.Failure != nil ||
		meta.CPUSeconds != 1.5 || meta.WallSeconds != 2 || meta.Attempt != 1 || !strings.HasPrefix(meta.Agent, "0700") ||
		meta.Runtime != "wazero 1" || meta.Platform != "linux/amd64" || meta.Digest != r.Outcome.Digest().String() {
		t.Errorf("meta.json: %+v", meta)
	}
}

func TestIndex(t *testing.T) {
	f := open(t, t.TempDir(), Job{ID: squares.ID, Name: "three", Units: 3})
	put(t, f, 2, success())
	put(t, f, 0, Result{Status: ledger.Failed, Failure: jobs.Failure{Kind: jobs.FailureTrap, Text: "un\"reachable\n"}})
	if err := f.Save(); err != nil {
		t.Fatal(err)
	}
	good, none := success(), record.Outcome{}
	want := `[
{"unit":0,"status":"failed","reason":"trap: un\"reachable\n","digest":"` + none.Digest().String() + `"},
{"unit":1,"status":"open","reason":"","digest":""},
{"unit":2,"status":"accepted","reason":"","digest":"` + good.Outcome.Digest().String() + `"}
]
`
	if got := tree(t, f.Dir())["units.json"]; got != want {
		t.Errorf("units.json:\n%s\nexpected:\n%s", got, want)
	}
	if !json.Valid([]byte(want)) {
		t.Error("no JSON")
	}
}

func TestVerifiedNoticesWhatChanged(t *testing.T) {
	r := success()
	unit := filepath.Join("units", "000004")
	tests := map[string]func(dir string) error{
		"stdout changed": func(dir string) error { return os.WriteFile(filepath.Join(dir, "stdout"), []byte("ouT"), 0o600) },
		"stderr is gone": func(dir string) error { return os.Remove(filepath.Join(dir, "stderr")) },
		"meta is gone":   func(dir string) error { return os.Remove(filepath.Join(dir, "meta.json")) },
		"meta is none":   func(dir string) error { return os.WriteFile(filepath.Join(dir, "meta.json"), []byte("{"), 0o600) },
		"file is gone":   func(dir string) error { return os.Remove(filepath.Join(dir, "out", "empty")) },
		"file is new":    func(dir string) error { return os.WriteFile(filepath.Join(dir, "out", "new"), nil, 0o600) },
		"file is cut":    func(dir string) error { return os.Truncate(filepath.Join(dir, "out", "a", "b", "c.bin"), 1) },
		"file is a link": func(dir string) error {
			name := filepath.Join(dir, "out", "z.txt")
			return joined(os.Rename(name, filepath.Join(dir, "..", "z.txt")), os.Symlink("../../z.txt", name))
		},
		"folder is gone": os.RemoveAll,
		"of another unit": func(dir string) error {
			return joined(os.RemoveAll(dir), os.Rename(filepath.Join(dir, "..", "000005"), dir))
		},
	}
	for name, change := range tests {
		t.Run(name, func(t *testing.T) {
			f := open(t, t.TempDir(), squares)
			put(t, f, 4, r)
			put(t, f, 5, r)
			if digest, ok := f.Verified(4); !ok || digest != r.Outcome.Digest() {
				t.Fatalf("not verified before: %v, %t", digest, ok)
			}
			if err := change(filepath.Join(f.Dir(), unit)); err != nil {
				t.Skip(err) // such as links where the user may not make them
			}
			if _, ok := f.Verified(4); ok {
				t.Error("verified")
			}
			put(t, f, 4, r)
			if _, ok := f.Verified(4); !ok {
				t.Error("not put right")
			}
		})
	}
}

// joined returns the first error.
func joined(errs ...error) error {
	i := slices.IndexFunc(errs, func(err error) bool { return err != nil })
	if i < 0 {
		return nil
	}
	return errs[i]
}

func TestFailedUnitsAreNotVerified(t *testing.T) {
	f := open(t, t.TempDir(), squares)
	r := success()
	r.Status, r.Failure = ledger.Failed, jobs.Failure{Kind: jobs.FailureExit, Text: "exit code 3"}
	put(t, f, 0, r)
	if _, ok := f.Verified(0); ok {
		t.Error("a failed unit is verified")
	}
}

func TestPutLeavesNothingBehind(t *testing.T) {
	tests := map[string][]record.File{
		"escapes":           {{Path: "../../evil"}},
		"twice":             {{Path: "a"}, {Path: "a"}},
		"a file and folder": {{Path: "a"}, {Path: "a/b"}},
		"a folder and file": {{Path: "a/b"}, {Path: "a"}},
	}
	for name, files := range tests {
		t.Run(name, func(t *testing.T) {
			f := open(t, t.TempDir(), squares)
			good := success()
			put(t, f, 1, good)
			before := tree(t, f.Dir())
			err := f.Put(1, &Result{Status: ledger.Accepted, Outcome: record.Outcome{Files: files}})
			if err == nil || !strings.HasPrefix(err.Error(), "write unit 1: ") {
				t.Errorf("error %v", err)
			}
			after := tree(t, f.Dir())
			if len(after) != len(before) {
				t.Errorf("files %q, expected %q", after, before)
			}
			if f.Rows().At(1).Digest != good.Outcome.Digest() {
				t.Error("the row changed")
			}
		})
	}
}

func TestAFolderIsOfOneJob(t *testing.T) {
	other := Job{ID: jobs.DigestOf([]byte("other")), Name: "other", Units: 20}
	local := func(j Job) Job { j.Local = true; return j }
	replace := func(j Job) Job { j.Replace = true; return j }
	tests := []struct {
		name          string
		first, second Job
		kept, replace bool
	}{
		{"the same", squares, squares, true, false},
		{"another", squares, other, false, false},
		{"a local after a grid's", squares, local(other), false, false},
		{"a grid's after a local", local(squares), other, false, false},
		{"the local one, submitted", local(squares), squares, false, false},
		{"the same local", local(squares), local(squares), true, false},
		{"another local", local(squares), local(other), false, false},
		{"another local in its place", local(squares), replace(local(other)), false, true},
		{"a local in place of a grid's", squares, replace(local(other)), false, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			f := open(t, dir, test.first)
			put(t, f, 3, success())
			closeNow(t, f)
			f, err := Open(dir, test.second)
			if !test.kept && !test.replace {
				if jobs.KindOf(err) != jobs.Exists || jobs.HintOf(err) == "" {
					t.Errorf("error %v", err)
				}
				f = open(t, dir, test.first)
				test.kept = true
			} else if err != nil {
				t.Fatal(err)
			}
			if f.Replaced() != test.replace {
				t.Errorf("replaced: %t", f.Replaced())
			}
			if _, ok := f.Verified(3); ok != test.kept {
				t.Errorf("unit 3 is there: %t", ok)
			}
		})
	}
}

func TestALocalJobMayChangeItsUnits(t *testing.T) {
	job := squares
	job.Local = true
	f := open(t, t.TempDir(), job)
	put(t, f, 3, success())
	put(t, f, 19, success())
	has := func(unit uint64) bool { _, ok := f.Verified(unit); return ok }
	job.Units = 2_000_000
	if f = reopen(t, f, job); !has(3) || !has(19) {
		t.Error("with more units those before are gone")
	}
	closeNow(t, f)
	job.Units = 4
	if _, err := Open(f.Dir(), job); jobs.KindOf(err) != jobs.Exists || !strings.Contains(err.Error(), "unit 000019") {
		t.Errorf("with fewer units: %v", err)
	}
	job.Replace = true
	f = open(t, f.Dir(), job)
	if _, err := os.Stat(filepath.Join(f.Dir(), "units", "000019")); !has(3) || err == nil {
		t.Errorf("unit 3 of 4 is there: %t; unit 19: %v", has(3), err)
	}
}

// TestOneAtATime: of two programs the second waits for nobody, and changes nothing.
func TestOneAtATime(t *testing.T) {
	f := open(t, t.TempDir(), squares)
	if _, err := Open(f.Dir(), squares); jobs.KindOf(err) != jobs.Exists || !strings.Contains(err.Error(), "another gridctl") {
		t.Errorf("error %v", err)
	}
	if err := Free(f.Dir()); err == nil || !strings.Contains(err.Error(), "another gridctl") {
		t.Errorf("error %v", err)
	}
	put(t, reopen(t, f, squares), 0, success())
}

func TestFree(t *testing.T) {
	dir := t.TempDir()
	if err := Free(filepath.Join(dir, "new")); err != nil {
		t.Error(err)
	}
	f := open(t, filepath.Join(dir, "taken"), squares)
	closeNow(t, f)
	foreign := filepath.Join(dir, "foreign")
	if err := joined(os.Mkdir(foreign, 0o700), os.WriteFile(filepath.Join(foreign, "units"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{f.Dir(), foreign} {
		if err := Free(dir); jobs.KindOf(err) != jobs.Exists {
			t.Errorf("%s: %v", dir, err)
		}
	}
	if files := tree(t, foreign); len(files) != 1 {
		t.Errorf("something was left in a folder of others: %q", files)
	}
	if err := Free(filepath.Join(foreign, "units")); err == nil {
		t.Error("a file is free")
	}
}

func TestOpenSweepsWhatWasHalfMade(t *testing.T) {
	f := open(t, t.TempDir(), squares)
	put(t, f, 0, success())
	half := durable.TempName()
	for _, name := range []string{"units/" + half + "/out", "units/notes", "units/.tmp-notes", half} {
		if err := os.MkdirAll(filepath.Join(f.Dir(), filepath.FromSlash(name)), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	f = reopen(t, f, squares)
	entries, err := os.ReadDir(filepath.Join(f.Dir(), "units"))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if want := []string{".tmp-notes", "000000", "notes"}; !slices.Equal(names, want) {
		t.Errorf("units has %q, expected %q", names, want)
	}
	if _, err := os.Stat(filepath.Join(f.Dir(), half)); err == nil {
		t.Error(half + " is there")
	}
}

func TestOpenFollowsNoLinkOut(t *testing.T) {
	outside, dir := t.TempDir(), t.TempDir()
	f := open(t, dir, squares)
	put(t, f, 0, success())
	if err := joined(os.RemoveAll(filepath.Join(dir, "units")), os.Symlink(outside, filepath.Join(dir, "units"))); err != nil {
		t.Skip(err)
	}
	if f, err := Open(dir, squares); err == nil {
		err = f.Put(0, &Result{Status: ledger.Accepted})
		if err == nil {
			t.Error("wrote through a link")
		}
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}
	if len(tree(t, outside)) != 0 {
		t.Error("something was written outside")
	}
}

func TestTooManyUnits(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "never")
	_, err := Open(dir, Job{ID: squares.ID, Name: "large", Units: MaxUnits + 1})
	if jobs.KindOf(err) != jobs.Exhausted || jobs.HintOf(err) == "" {
		t.Errorf("error %v", err)
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("the folder was made")
	}
}

func TestNames(t *testing.T) {
	good := []string{"a", "a/b.txt", ".hidden", "a b", "com", "COM10", "com12", "console", "nul1", "lpt", "ü.png", "a.con"}
	bad := []string{
		"con", "NUL", "nul.txt", "a/AUX/b", "com1", "LPT9.dat", "COM¹", "con .txt", "a:b", "a/b:stream", "what?",
		"*", "a<b", "a|b", `a"b`, "dot.", "blank ", "dots/.../x", "bell\a",
	}
	for _, name := range slices.Concat(good, bad) {
		files := []record.StreamFile{{Path: name}}
		stored := chooseNames(files, "windows").apply(name)
		if (stored == name) != slices.Contains(good, name) || len(chooseNames(files, "darwin")) > 0 {
			t.Errorf("%q is stored as %q", name, stored)
		}
		for segment := range strings.SplitSeq(stored, "/") {
			if !windowsName(segment) {
				t.Errorf("%q is stored as %q, which Windows forbids", name, stored)
			}
		}
	}
}

func TestRenamedFilesAreKeptAndVerified(t *testing.T) {
	f := open(t, t.TempDir(), squares)
	f.System = "windows"
	names := [][2]string{
		{"12:30.log", "12_30-1.log"},
		{"12_30.log", "12_30.log"},
		{"A.txt", "A.txt"},
		{"D/x", "D/x"},
		{"a.txt", "a-2.txt"},
		{"aux.csv", "_aux.csv"},
		{"d/y", "d-3/y"},
	}
	r := Result{Status: ledger.Accepted, Stream: new(record.Outcome).Stream()}
	for _, name := range names {
		r.Stream.Files = append(r.Stream.Files, record.StreamFile{Path: name[0], Content: record.BytesContent([]byte(name[0]))})
	}
	if err := f.Put(0, &r); err != nil {
		t.Fatal(err)
	}
	inputs, err := f.inputs(true)
	if _, ok := f.Verified(0); !ok || err != nil {
		t.Fatalf("verified: %t; inputs of combine: %v", ok, err)
	}
	sources := map[string]string{}
	for _, input := range inputs {
		sources[strings.TrimPrefix(input.Path, "units/000000/out/")] = filepath.ToSlash(input.Source)
	}
	for _, name := range names {
		source := sources[name[0]]
		if text, err := os.ReadFile(source); string(text) != name[0] || !strings.HasSuffix(source, "/out/"+name[1]) {
			t.Errorf("%q: %s has %q, %v", name, source, text, err)
		}
	}
}

func TestPutInParallel(t *testing.T) {
	f := open(t, t.TempDir(), squares)
	r := success()
	var group sync.WaitGroup
	for unit := range squares.Units {
		group.Go(func() {
			if err := f.Put(unit, &r); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	for unit, row := range slices.Collect(f.Rows().All()) {
		if _, ok := f.Verified(uint64(unit)); !ok || row.Status != ledger.Accepted || row.Unit != uint64(unit) {
			t.Errorf("unit %d: verified %t, row %+v", unit, ok, row)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeText(t *testing.T, name, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(name), 0o700))
	must(t, os.WriteFile(name, []byte(text), 0o600))
}

func contentOf(name ...string) string {
	text, err := os.ReadFile(filepath.Join(name...))
	if err != nil {
		return "missing"
	}
	return string(text)
}

// putFiles gives each unit one file, whose content is "new".
func putFiles(t *testing.T, f *Folder, names ...string) {
	t.Helper()
	for unit, name := range names {
		put(t, f, uint64(unit), Result{Status: ledger.Accepted, Outcome: record.Outcome{Files: []record.File{{Path: name, Data: []byte("new")}}}})
	}
}
