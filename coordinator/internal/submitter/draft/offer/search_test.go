package offer

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs/notice"
)

// put writes files. A name that ends with a slash is a folder, and a text that starts with -> is the target of a link.
func put(t testing.TB, dir string, files map[string]string) string {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		switch target, isLink := strings.CutPrefix(text, "->"); {
		case err != nil:
		case isLink && runtime.GOOS == "windows":
			t.Skip("Windows allows symbolic links only in Developer Mode")
		case isLink:
			err = os.Symlink(target, path)
		case strings.HasSuffix(name, "/"):
			err = os.MkdirAll(path, 0o700)
		default:
			err = os.WriteFile(path, []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// putSized writes sparse files whose names are a format of their numbers.
func putSized(t testing.TB, dir, format string, count int, size int64) string {
	t.Helper()
	for i := range count {
		name := fmt.Sprintf(format, i)
		if put(t, dir, map[string]string{name: ""}); size > 0 {
			if err := os.Truncate(filepath.Join(dir, name), size); err != nil {
				t.Fatal(err)
			}
		}
	}
	return dir
}

// sendAll returns the choice and the messages of a job that asks for its folder.
func sendAll(t testing.TB, j Job) (c Choice, messages string, err error) {
	t.Helper()
	c, err = Choose(t.Context(), j, Options{Send: new(true), Notify: func(n notice.Notice) { messages += n.String() + "\n" }})
	return c, messages, err
}

func TestExclusions(t *testing.T) {
	const named, silent = "named", "silent"
	for name, c := range map[string]struct {
		files  map[string]string
		effect string
	}{
		"hidden":                {map[string]string{".env": "", ".git/config": "", "lib/.a": ""}, silent},
		"results":               {map[string]string{"old/job.json": "", "old/units/0/stdout": ""}, silent},
		"a broken link":         {map[string]string{"l": "->nothing"}, silent},
		"a link to hidden":      {map[string]string{".ssh/id": "", "a.txt": "->.ssh/id", "b": "->.ssh"}, silent},
		"a link into a venv":    {map[string]string{"venv/pyvenv.cfg": "", "venv/lib/a.py": "", "a.py": "->venv/lib/a.py"}, silent},
		"private by name":       {map[string]string{"token.json": "", "secrets/a.csv": "", "lib/db.pem": ""}, named},
		"private by text":       {map[string]string{"db.yaml": "password: hunter2", "lib/db.sh": "PGPASSWORD=x", "l.py": "->db.yaml"}, named},
		"a login":               {map[string]string{"grid/key.pem": "", "grid/grid.json": ""}, named},
		"a large notebook":      {map[string]string{"n.ipynb": strings.Repeat("x\n", 64<<10) + `password = \"hunter2\"`}, named},
		"a link to private":     {map[string]string{"private/a.csv": "", "a.csv": "->private/a.csv", "data": "->private"}, named},
		"a link that leaves":    {map[string]string{"../a": "", "a": "->../a", "up": "->.."}, named},
		"caches":                {map[string]string{"cache/a": "", "fit_cache/b": "", "target/CACHEDIR.TAG": "", "target/c": ""}, named},
		"logs":                  {map[string]string{"run.LOG": "old", "lib/a.log": "", "nohup.out": ""}, named},
		"excluded by the job":   {map[string]string{"skip.me": ""}, named},
		"environments":          {map[string]string{"env/conda-meta/a": "", "lib/v/pyvenv.cfg": "", ".venv/pyvenv.cfg": "", "node_modules/a": ""}, silent},
		"the caches of tools":   {map[string]string{"lib/__pycache__/a.pyc": "", ".DS_Store": "", ".ipynb_checkpoints/a": ""}, silent},
		"gridctl's folders":     {map[string]string{"parallel-results-gridctl-a/b": "", ".gridctl-parallel-results-gridctl-a-packages/b": ""}, silent},
		"the command's own":     {map[string]string{"own.csv": "", "own/job.json": "", "own/units/0/stdout": ""}, silent},
		"an empty cache folder": {map[string]string{"cache/": ""}, silent},
	} {
		t.Run(name, func(t *testing.T) {
			c.files["run.py"], c.files["lib/a.dat"] = "", ""
			j := Job{Dir: put(t, filepath.Join(t.TempDir(), "job"), c.files), Sent: []string{"run.py"}}
			j.Exclude = func(name string) string { return map[string]string{"skip.me": "skipped"}[name] }
			for _, own := range []string{"own.csv", "own"} {
				if info, err := os.Stat(filepath.Join(j.Dir, own)); err == nil {
					j.Own = append(j.Own, info)
				}
			}
			got, messages, err := sendAll(t, j)
			if err != nil || !slices.Equal(got.Files, []string{"lib/a.dat"}) || (messages != "") != (c.effect == named) {
				t.Errorf("sent %q, %v, with the messages %q", got.Files, err, messages)
			}
		})
	}
}

func TestEveryOtherFileAndFolderIsOffered(t *testing.T) {
	dir := put(t, t.TempDir(), map[string]string{
		".gitignore": "*.csv", "rates.csv": "", "a/b/c/d/": "", "data/own.txt": "", "data/more.txt": "", "raw/x": "", "now": "->raw",
		"raw/loop": "->.", "private/named.txt": "", "private/other.txt": "", "cache/named": "", "cache/other": "",
		"renv/activate.R": "", "renv/library/a": "", "logs/1.log": "404",
	})
	got, _, err := sendAll(t, Job{Dir: dir, Sent: []string{"data/own.txt", "private/named.txt", "cache/named", "renv/activate.R"}})
	if want := []string{"data/more.txt", "logs/1.log", "now/x", "rates.csv", "raw/loop/x", "raw/x"}; err != nil || !slices.Equal(got.Files, want) {
		t.Errorf("sent %q, %v", got.Files, err)
	}
	if !slices.Contains(got.Folders, "a/b/c/d") || slices.Contains(got.Folders, "private") {
		t.Errorf("the folders are %q", got.Folders)
	}
}

func TestLimits(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		small, large int
		largeSize    int64
		sent         int
		message      string
	}{
		"at the limits":      {996, 4, 16 * mib, 1000, ""},
		"one file too many":  {1001, 0, 0, 0, "more than 1000 other files, many of them in small/"},
		"one large file":     {1000, 1, 64*mib + 1, 1000, "warning: not sent with the folder: large0 (too large)"},
		"as few as possible": {1, 3, 30 * mib, 3, "large0 (too large)\n"},
		"many large files":   {0, 11, 65 * mib, 0, "more than 64 MiB"},
		"many medium files":  {0, 17, 4 * mib, 0, "more than 64 MiB"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := putSized(t, putSized(t, t.TempDir(), "small/%d", c.small, 0), "large%d", c.large, c.largeSize)
			got, messages, err := sendAll(t, Job{Dir: dir})
			if text := fmt.Sprint(messages, err); len(got.Files) != c.sent || (err != nil) != (c.sent == 0) || !strings.Contains(text, c.message) {
				t.Errorf("%d files, %q", len(got.Files), text)
			}
		})
	}
}

func TestTheRefusalNamesTheLargestFolder(t *testing.T) {
	dir := putSized(t, putSized(t, t.TempDir(), "many/%d", 100, 1), "heavy/deep/%d", 17, 4<<20)
	if _, _, err := sendAll(t, Job{Dir: dir}); !strings.HasSuffix(fmt.Sprint(err), "64 MiB of other files, many of them in heavy/") {
		t.Errorf("got %v", err)
	}
}

func TestTheJobsOwnFilesDoNotCountTowardsTheLimits(t *testing.T) {
	j := Job{Dir: put(t, putSized(t, t.TempDir(), "data/%d", 1500, 0), map[string]string{"data/rate": ""})}
	for i := range 1500 {
		j.Sent = append(j.Sent, fmt.Sprint("data/", i))
	}
	if got, _, err := sendAll(t, j); err != nil || !slices.Equal(got.Files, []string{"data/rate"}) {
		t.Errorf("sent %q, %v", got.Files, err)
	}
}

func TestAHomeFolderIsNeverOffered(t *testing.T) {
	top := put(t, t.TempDir(), map[string]string{"kim/project/a": "", "link": "->kim"})
	t.Setenv("HOME", filepath.Join(top, "kim"))
	for dir, isRefused := range map[string]bool{".": true, "kim": true, "link": true, "kim/project": false} {
		if _, _, err := sendAll(t, Job{Dir: filepath.Join(top, dir)}); strings.Contains(fmt.Sprint(err), "home folder") != isRefused {
			t.Errorf("%s: %v", dir, err)
		}
	}
	for dir, want := range map[string]bool{"/": true, "/home/other": true, "/Users/other": true, "/home/other/project": false, "/srv/home/a": false} {
		if isHome(dir) != want {
			t.Errorf("isHome(%q) is %t", dir, !want)
		}
	}
}

func TestSearchAmongAgreesWithSearchAll(t *testing.T) {
	files := map[string]string{
		"a": "", "d/e/f": "", "d/.g": "", "env/pyvenv.cfg": "", "env/h": "", "l": "->d", "m": "->.env", ".env": "", "token.txt": "", "i/": "",
	}
	p, err := openProject(&Job{Dir: put(t, t.TempDir(), files)})
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	delete(files, "i/")
	all, among := p.searchAll(), p.searchAmong(append(slices.Collect(maps.Keys(files)), "i", "l/e/f", "gone/x"))
	if !slices.Equal(all.files, among.files) || !slices.Equal(all.folders, among.folders) || len(all.files) != 3 {
		t.Errorf("%+v and %+v", all, among)
	}
}
