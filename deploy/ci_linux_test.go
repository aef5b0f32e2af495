package deploy_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// TestCIScripts runs CI's scripts and the Makefile with made-up stages, tests and builds.
func TestCIScripts(t *testing.T) {
	// Reading the files here also makes go test repeat this test when they change.
	files := map[string][]byte{}
	for _, name := range []string{".ci/run", ".ci/stages.sh", "Makefile", "deploy/tools/test-root.sh", "deploy/packages/warnings.sh"} {
		files[name] = read(t, "../"+name)
	}
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/ci",
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			for name, content := range files {
				path := filepath.Join(env.WorkDir, name)
				if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
					return err
				}
				if err := os.WriteFile(path, content, 0o600); err != nil {
					return err
				}
			}
			return nil
		},
	})
}
