package serve

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/coordinator/internal/submitter/draft/unsent"
)

// folderWith returns a folder with files that are given as NAME or NAME=content.
func folderWith(t testing.TB, files ...string) string {
	t.Helper()
	tree, dir := fstest.MapFS{}, t.TempDir()
	for _, file := range files {
		name, content, _ := strings.Cut(file, "=")
		tree[name] = &fstest.MapFile{Data: []byte(content)}
	}
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	return dir
}

func (s *session) ask(r request, answer string) event {
	s.t.Helper()
	r.ID = "a"
	s.send(r)
	return s.next("a", answer)
}

func TestCompanionsRequest(t *testing.T) {
	withLocalSession(t, func(s *session, _ *sleepers) {
		requests := []string{"companions", "unsent", "collect", "describe", "review", "folders", "offer", "flush", "judge"}
		if !slices.Equal(s.hello.Requests, requests) || !strings.HasPrefix(s.hello.Scratch, s.hello.Cache) {
			s.t.Errorf("%+v", s.hello)
		}
		dir := folderWith(s.t, "a.db", "a.db-wal", "b.png", "b.txt")
		got := s.ask(request{Request: requestCompanions, Path: dir}, "answer").Companions
		if want := map[string][]string{"a.db": {"a.db-wal"}}; !reflect.DeepEqual(got, want) {
			s.t.Errorf("got %v, want %v", got, want)
		}
		if e := s.ask(request{Request: requestCompanions, Path: filepath.Join(dir, "none")}, "error"); e.Kind != "invalid" {
			s.t.Errorf("%+v", e)
		}
	})
}

func TestUnsentRequest(t *testing.T) {
	withLocalSession(t, func(s *session, _ *sleepers) {
		dir := folderWith(s.t, "a.ini", "b.ini", "c.dat", "c.cal")
		text, err := json.Marshal(map[string]any{
			"dir": dir, "shared": []string{"b.ini"}, "per_unit": []string{"c.dat"}, "variables": []string{"SENT"}, "set": []string{"SENT", "RATE"},
			"scripts": []map[string]string{{"name": "f.py", "text": `open("a.ini"); open("b.ini"); getenv("RATE"); getenv("SENT"); getenv("UNSET")`}},
		})
		if err != nil {
			s.t.Fatal(err)
		}
		files := folderWith(s.t, "good="+string(text), "bad=[", "empty={}")
		var got []string
		for _, m := range s.ask(request{Request: requestUnsent, Path: filepath.Join(files, "good")}, "answer").Missing {
			got = append(got, string(m.Kind)+" "+m.Name+" "+m.MayBeOutput)
		}
		if want := []string{"file a.ini a.ini", "variable RATE "}; !slices.Equal(got, want) {
			s.t.Errorf("got %q, want %q", got, want)
		}
		for _, name := range []string{"bad", "empty", "absent"} {
			if e := s.ask(request{Request: requestUnsent, Path: filepath.Join(files, name)}, "error"); e.Kind != "invalid" {
				s.t.Errorf("%s: %+v", name, e)
			}
		}
	})
}

func TestRisksOfWindowsPathsHaveSlashes(t *testing.T) {
	for name, want := range map[string]string{
		`data\*.csv`: "data/*.csv", `.\a.csv`: "a.csv", `*\a.csv`: "a.csv", `\a.csv`: "a.csv", "*/A.csv": "A.csv", "Data/": "Data",
	} {
		if got := new(work).lacksOf([]unsent.Missing{{Kind: unsent.Spelling, Name: name}})[0].Topic; got != "missing:"+want {
			t.Errorf("%s: got %s, want missing:%s", name, got, want)
		}
	}
}

func TestReviewRequest(t *testing.T) {
	names := func(list []unsent.Missing) (text string) {
		for _, m := range list {
			text += m.Name + " "
		}
		return text
	}
	withLocalSession(t, func(s *session, _ *sleepers) {
		dir := filepath.Join(folderWith(s.t, "p/a.ini", "p/out.txt", "p/c.cal"), "p")
		mentioned := []unsent.Missing{{Name: "a.ini", MayBeOutput: "a.ini"}, {Name: "out.txt", MayBeOutput: "out.txt"}}
		text, err := json.Marshal(work{Dir: dir, Stderr: "cat: c.cal: No such file", Written: []string{"out.txt"}, Mentioned: mentioned})
		if err != nil {
			s.t.Fatal(err)
		}
		e := s.ask(request{Request: requestReview, Path: filepath.Join(folderWith(s.t, "unit="+string(text)), "unit")}, "answer")
		if names(e.Mentioned) != "a.ini " || names(e.Reported) != "c.cal " {
			s.t.Errorf("mentioned %v, reported %v", e.Mentioned, e.Reported)
		}
		files := folderWith(s.t, "bad=[", "empty={}")
		for _, name := range []string{"bad", "empty", "absent"} {
			if e := s.ask(request{Request: requestReview, Path: filepath.Join(files, name)}, "error"); e.Kind != "invalid" {
				s.t.Errorf("%s: %+v", name, e)
			}
		}
	})
}

func TestCollectRequest(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the test needs symbolic links")
	}
	withLocalSession(t, func(s *session, _ *sleepers) {
		from := folderWith(s.t, "new/a=1", "same=2", "mine=theirs", ".profile=x", "settings/rc=x", "away/b=x")
		into, outside := folderWith(s.t, "same=2", "mine=mine", ".config/other"), s.t.TempDir()
		for link, target := range map[string]string{"settings": ".config", "away": outside} {
			if err := os.Symlink(target, filepath.Join(into, link)); err != nil {
				s.t.Fatal(err)
			}
		}
		for _, c := range []struct {
			replace        bool
			withheld, mine string
		}{{false, ".profile away/b mine settings/rc", "mine"}, {true, ".profile away/b settings/rc", "theirs"}} {
			var names []string
			for _, file := range s.ask(request{Request: requestCollect, Path: from, Into: into, Replace: c.replace}, "answer").Withheld {
				if names = append(names, file.Path); file.Replaceable != (file.Path == "mine") || file.Reason == "" {
					s.t.Errorf("%+v", file)
				}
			}
			project := event{Folder: into}
			if got := strings.Join(names, " "); got != c.withheld || s.file(project, "mine") != c.mine || s.file(project, "new/a") != "1" {
				s.t.Errorf("replace %v: withheld %q, and mine has %q", c.replace, got, s.file(project, "mine"))
			}
		}
		for _, name := range []string{".profile", ".config/rc", "away/b"} {
			if _, err := os.Stat(filepath.Join(into, name)); err == nil {
				s.t.Errorf("%s was written", name)
			}
		}
		if e := s.ask(request{Request: requestCollect, Path: from}, "error"); !strings.Contains(e.Message, `"into"`) {
			s.t.Errorf("%+v", e)
		}
	})
}
