package promtest

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"idlegrid/jobs/testenv"
)

// CheckRules runs a unit test of rules in promtool's format. A process cannot follow virtual time, so it runs in a subtest, which
// a synctest bubble refuses.
func CheckRules(t *testing.T, test map[string]any) {
	t.Run("promtool", func(t *testing.T) {
		text, err := json.Marshal(test)
		testenv.Check(t, err)
		file := filepath.Join(t.TempDir(), "test.yml")
		testenv.Check(t, os.WriteFile(file, text, 0o600))
		if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	})
}
