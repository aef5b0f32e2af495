package boltheader

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

func TestIsDamaged(t *testing.T) {
	path := filepath.Join(t.TempDir(), "test.db")
	for _, size := range []int{1, os.Getpagesize() + 1, 4 * os.Getpagesize()} {
		if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := bbolt.Open(path, 0o600, nil); !IsDamaged(err) {
			t.Errorf("%d zeros: %v", size, err)
		}
	}
	for _, err := range []error{nil, fs.ErrPermission, bolterrors.ErrTimeout, errors.New("truncate: There is not enough space on the disk")} {
		if IsDamaged(err) {
			t.Errorf("%v counts as damage", err)
		}
	}
}
