package e2e_test

import (
	"testing"

	"idlegrid/jobs/testenv"
)

// TestPythonOpensSavedMaps opens the named maps of each release, with another version of Python than the one that saved them.
// That module is not among the package's own tests, because it needs the archives of package savedtest.
func TestPythonOpensSavedMaps(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	runPythonTestsOn(t, newestPython, []string{"saved_releases.py"})
}
