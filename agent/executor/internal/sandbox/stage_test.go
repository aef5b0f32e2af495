package sandbox

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestCopiedInputsKeepTheirTimes(t *testing.T) {
	source, target, modified := t.TempDir(), t.TempDir(), time.Unix(1e9, 0)
	name := filepath.Join("ref", "genome")
	original := filepath.Join(source, name)
	err := errors.Join(os.Mkdir(filepath.Dir(original), 0o700), os.WriteFile(original, nil, 0o600), os.Chtimes(original, modified, modified))
	if err := errors.Join(err, copyInputs(target, source)); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(target, name)); err != nil || !info.ModTime().Equal(modified) {
		t.Errorf("the copy: %v, %v", info, err)
	}
}
