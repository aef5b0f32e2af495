//go:build unix

package conda

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFileThatVanishesIsTheMachinesFault(t *testing.T) {
	prefix := t.TempDir()
	python := build(t, `{"name": "python", "version": "3.12.1"}`, pythonFile, "", "lib/extension.so", "x")
	err := Install(t.Context(), prefix, []Package{python}, Options{Run: func(context.Context, []string, []string) ([]byte, error) {
		return nil, os.Remove(filepath.Join(prefix, "lib/extension.so")) // while the modules are compiled
	}})
	if !IsMachineFault(err) || !strings.Contains(err.Error(), `"lib/extension.so" was removed`) {
		t.Errorf("got %v", err)
	}
}

func TestPackagesMayRemoveTheirOwnFiles(t *testing.T) {
	installAndCompare(t, []Package{
		build(t, plain, "bin/.a-post-link.sh", `rm "$PREFIX/setup"`, "setup", "x", "one/a", "1", "two/b", "2", "current", "->one", "current/c", "3"),
		build(t, `{"name": "b"}`, "current", "->two"),
	}, map[string]string{"current/b": "2", "one/c": "3"})
}
