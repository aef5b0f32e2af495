package e2e_test

import (
	"os"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// withEmptyPackageCache detaches the grid from the shared package cache, for a test that expects gridctl to solve or download.
func (g *grid) withEmptyPackageCache() *grid {
	g.t.Helper()
	if err := os.RemoveAll(g.path("cache", "idlegrid", "packages")); err != nil {
		g.t.Fatal(err)
	}
	return g
}

func TestGridsSharePackages(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	needMicromamba(t)
	run := func(g *grid) output {
		g.needSandbox()
		return g.must("gridctl", "run", g.nativeJob("zones", "true", 1, "packages: [tzdata]"))
	}
	run(emptyGrid(t, patience))
	run(emptyGrid(t, patience).withEmptyPackageCache()).says(t, "solving packages", "downloading packages")
	if log := run(emptyGrid(t, patience)).stderr; strings.Contains(log, "solving packages") || strings.Contains(log, "downloading packages") {
		t.Errorf("a later grid did not use the first grid's packages:\n%s", log)
	}
}
