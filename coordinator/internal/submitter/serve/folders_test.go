package serve

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/unsent"
)

func (s *session) askFolders(dir, script string, values ...string) event {
	s.t.Helper()
	text, err := json.Marshal(work{Dir: dir, Scripts: []unsent.Script{{Name: "f", Text: script}}, Values: values})
	if err != nil {
		s.t.Fatal(err)
	}
	return s.ask(request{Request: requestFolders, Path: filepath.Join(folderWith(s.t, "work="+string(text)), "work")}, "answer")
}

func TestFoldersRequest(t *testing.T) {
	withLocalSession(t, func(s *session, _ *sleepers) {
		dir := folderWith(s.t, "out/old.txt", "res/a/x.txt", "data/.gitkeep")
		for _, c := range []struct{ script, value, folders, listed string }{
			{"print(data)", "", "", "."},
			{"os.system('wc -l x >out/a.txt')", "", "out", ". out"},
			{"", "wc -l x >out/a.txt", "out", ". out"},
			{"open('res/{}/x.txt', 'w')", "", "res/a", ". res res/a"},
			{"Path('res', name).mkdir()", "a", "res", ". res res/a"},
			{"os.makedirs('out')", "", "out", ". out"},
		} {
			e := s.askFolders(dir, c.script, c.value)
			if e.Folders == nil || strings.Join(e.Folders, " ") != c.folders || strings.Join(e.Listed, " ") != c.listed || e.Warning != "" {
				s.t.Errorf("%+v: folders %q, listed %q, warning %q", c, e.Folders, e.Listed, e.Warning)
			}
		}
		if e := s.ask(request{Request: requestFolders, Path: filepath.Join(dir, "absent")}, "error"); e.Kind != "invalid" {
			s.t.Errorf("%+v", e)
		}
	})
}

func TestFoldersRequestNamesItsLimit(t *testing.T) {
	withLocalSession(t, func(s *session, _ *sleepers) {
		var files []string
		for i := range 100 {
			files = append(files, fmt.Sprintf("out/%0100d/x", i))
		}
		e := s.askFolders(folderWith(s.t, files...), "Path('out')")
		if first := fmt.Sprintf("8 KiB, so out/%0100d and", len(e.Folders)); !strings.Contains(e.Warning, first) {
			s.t.Errorf("%d folders, and the warning %q", len(e.Folders), e.Warning)
		}
	})
}
