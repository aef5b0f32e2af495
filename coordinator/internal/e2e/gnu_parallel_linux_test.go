package e2e_test

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/jobs/testenv"
)

func needPrograms(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			testenv.Missing(t, "%v (.ci/run lists Debian's packages)", err)
		}
	}
}

// runBash runs a script in a folder, with few variables. It returns the script's output and whether it succeeded.
func runBash(t *testing.T, dir, script string) (stdout, stderr string, ok bool) {
	t.Helper()
	var out, messages strings.Builder
	cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &messages
	cmd.Env = []string{"PATH=/usr/bin:/bin", "HOME=" + t.TempDir(), "TMPDIR=" + os.TempDir(), "LANG=C.UTF-8", "PARALLEL_SHELL=/bin/bash", "GRID_SEND_FOLDER=false"}
	err := cmd.Run()
	return out.String(), messages.String(), err == nil
}

func mustBash(t *testing.T, dir, script string) string {
	t.Helper()
	stdout, stderr, ok := runBash(t, dir, script)
	if !ok {
		t.Fatalf("%s: %s", script, stderr)
	}
	return stdout
}

// makeDatabase is a shell function that makes an SQLite file with one row, and puts further rows into its write-ahead log.
const makeDatabase = `database() {
	mkdir -p "$(dirname "$1")"
	sqlite3 "$1" 'pragma journal_mode=wal; create table t (n); insert into t values (0)' >/dev/null
	sqlite3 "$1" '.dbconfig no_ckpt_on_close on' "insert into t select value from generate_series(2, $2)" >/dev/null
	test -s "$1-wal"
}; `

// listTree describes all files and folders, except the results that gridctl keeps after a failure.
func listTree(t *testing.T, dir string) (list string) {
	t.Helper()
	if err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case strings.HasPrefix(name, "parallel-results-") && !strings.HasSuffix(name, "-input"):
			return fs.SkipDir
		case e.IsDir() || strings.HasPrefix(name, "wal/"): // A log has random bytes.
			list += name + "\n"
			return nil
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, name))
		list += fmt.Sprintf("%s %q executable=%t\n", name, text, info.Mode()&0o100 != 0)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return list
}

func newParallelProject(t *testing.T, line string) string {
	t.Helper()
	files := fstest.MapFS{"project/empty": {Mode: fs.ModeDir}}
	for name, text := range map[string]string{
		"data/a.csv": "region,n\nnorth,1\nsouth,2\neast,3\n", "data/b.csv": "region,n\nnorth,4\n", "out/old.txt": "old\n",
		"list.txt": "one\ntwo words\n", "numbers.txt": "1\n2\n3\n", "table.tsv": "file\tsize\ndata/a.csv\t10\ndata/b.csv\t20\n",
		"commands.txt": "wc -l data/a.csv\nsort -r <list.txt >out/sorted.txt\n", "settings.ini": "rate=2\n",
		"share.sh": "rate=1\n[ ! -f settings.ini ] || read rate <settings.ini\necho $1 $rate ${FACTOR:-1} data/*.csv\n",
	} {
		files["project/"+name] = &fstest.MapFile{Data: []byte(text)}
	}
	files["outside.txt"] = &fstest.MapFile{}
	dir := t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	if dir = filepath.Join(dir, "project"); strings.Contains(line, "wal/") {
		mustBash(t, dir, makeDatabase+"database wal/a.db 10")
	}
	return dir
}

// TestParallelEqualsGNUParallel runs each line of testdata/parallel.txt with both programs. gridctl uses the real sandbox.
func TestParallelEqualsGNUParallel(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	needPrograms(t, "parallel", "sqlite3")
	if _, stderr, ok := runBash(t, t.TempDir(), fmt.Sprintf("%q parallel --local true ::: 1", program("gridctl"))); !ok {
		testenv.Missing(t, "the sandbox does not work here: %s", stderr)
	}
	lines, err := os.ReadFile("testdata/parallel.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(lines)) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		line, message, mayDiffer := strings.Cut(line, " ## ")
		line, warning, mustWarn := strings.Cut(line, " #! ")
		dir := newParallelProject(t, line)
		stdout, stderr, ok := runBash(t, dir, fmt.Sprintf(`parallel() { %q parallel --local "$@"; }; %s`, program("gridctl"), line))
		if mayDiffer {
			if !strings.Contains(stderr, message) {
				t.Errorf("%s\nlacks %q in:\n%s", line, message, stderr)
			}
			continue
		}
		home := newParallelProject(t, line)
		want, _, wantOK := runBash(t, home, `parallel() { command parallel --plain --keep-order "$@"; }; `+line)
		if got, want := stdout+listTree(t, dir), want+listTree(t, home); got != want || ok != wantOK || strings.Contains(stderr, "note: "+warning) != mustWarn {
			t.Errorf("%s\nsuccess %t, want %t\n%s\ngot:\n%s\nwant:\n%s", line, ok, wantOK, stderr, got, want)
		}
	}
}
