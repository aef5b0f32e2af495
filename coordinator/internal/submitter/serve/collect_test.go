package serve

import (
	"os"
	"path/filepath"
	"testing"
)

func TestCollectDeliversANewModuleOnlyIfTrusted(t *testing.T) {
	into := t.TempDir()
	withLocalSession(t, func(s *session, _ *sleepers) {
		for _, trusted := range []bool{false, true} {
			answer := s.ask(request{Request: requestCollect, Path: folderWith(s.t, "csv.py=1"), Into: into, Trusted: trusted}, "answer")
			if _, err := os.Stat(filepath.Join(into, "csv.py")); (err == nil) != trusted {
				s.t.Errorf("trusted is %t: got %v after %+v", trusted, err, answer)
			}
		}
	})
}

func TestCollectNamesTheBackupOfAReplacedFile(t *testing.T) {
	into := folderWith(t, "a=old")
	t.Chdir(into)
	withLocalSession(t, func(s *session, _ *sleepers) {
		collect := func(file string) event {
			return s.ask(request{Request: requestCollect, Path: folderWith(s.t, file), Into: into, Replace: true}, "answer")
		}
		replaced := collect("a=new")
		if old, err := os.ReadFile(filepath.Join(replaced.Backups, "a")); string(old) != "old" {
			s.t.Errorf("the backup is %q, %v, after %+v", old, err, replaced)
		}
		if added := collect("b=new"); added.Backups != "" {
			s.t.Errorf("a new file gave %+v", added)
		}
	})
}
