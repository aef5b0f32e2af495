package serve

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestProvisionalBackupStaysOnlyIfAUnitLookedForAFile(t *testing.T) {
	for _, rewritten := range [][]string{nil, {"b"}} {
		into := folderWith(t, "a=old")
		withLocalSession(t, func(s *session, _ *sleepers) {
			collect := func(file string, r request) string {
				r.Request, r.Path, r.Into, r.Replace = requestCollect, folderWith(s.t, file), into, true
				return s.ask(r, "answer").Warning
			}
			if warning := collect("a=new", request{Provisional: true}); warning != "" {
				s.t.Errorf("before an observation: %s", warning)
			}
			if warning := collect("b=new", request{Rewritten: rewritten}); strings.Contains(warning, "(saved in ") != (rewritten != nil) {
				s.t.Errorf("with %q: the warning is %q", rewritten, warning)
			}
		})
		saved, err := filepath.Glob(filepath.Join(into, ".idlegrid", "_replaced", "*", "a"))
		if _, statErr := os.Stat(filepath.Join(into, ".idlegrid")); err != nil || len(saved) != len(rewritten) || (statErr == nil) != (rewritten != nil) {
			t.Errorf("with %q: saved %q, %v, %v", rewritten, saved, err, statErr)
		}
	}
}
