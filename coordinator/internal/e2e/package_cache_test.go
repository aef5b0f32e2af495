package e2e_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
)

// sharePackageCache links the downloads and solutions below an XDG_CACHE_HOME to folders that all tests of this run share.
// gridctl writes those files atomically. The rest stays private: micromamba can fail while another one writes its index, and
// reusable results must not pass between tests.
func sharePackageCache(cacheHome string) error {
	if runtime.GOOS != "linux" { // Only the tests on Linux use packages.
		return nil
	}
	own := filepath.Join(cacheHome, "idlegrid", "packages")
	for _, name := range []string{"downloads", "solutions"} {
		shared := filepath.Join(os.Getenv(binVariable), "packages", name) // TestMain removes it.
		if err := errors.Join(os.MkdirAll(shared, 0o700), os.MkdirAll(own, 0o700), os.Symlink(shared, filepath.Join(own, name))); err != nil {
			return err
		}
	}
	return nil
}
