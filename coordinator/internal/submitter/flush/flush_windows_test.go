package flush_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/windows"

	"idlegrid/coordinator/internal/submitter/flush"
)

func TestFileThatAnotherProgramHoldsFailsOnlyWhileItIsNew(t *testing.T) {
	root := rootWith(t, "new", "old")
	must(t, os.Chtimes(filepath.Join(root.Name(), "old"), time.Time{}, time.Now().Add(-time.Hour)))
	for name, want := range map[string]error{"new": windows.ERROR_SHARING_VIOLATION, "old": nil} {
		path, err := windows.UTF16PtrFromString(filepath.Join(root.Name(), name))
		must(t, err)
		held, err := windows.CreateFile(path, windows.GENERIC_READ, windows.FILE_SHARE_READ, nil, windows.OPEN_EXISTING, 0, 0)
		must(t, err)
		if err := (flush.Method{}).Files(root, []string{name}); !errors.Is(err, want) {
			t.Errorf("%s: %v", name, err)
		}
		must(t, errors.Join(windows.CloseHandle(held), flush.Method{}.Files(root, []string{name})))
	}
}
