package durable_test

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"idlegrid/agent/peer/durable"
)

func TestConcurrentCallersSharePrivateFolders(t *testing.T) {
	parent := t.TempDir()
	var callers sync.WaitGroup
	for range 4 {
		callers.Go(func() {
			for i := range 50 {
				if err := durable.PrivateFolder(filepath.Join(parent, strconv.Itoa(i))); err != nil {
					t.Error(err)
				}
			}
		})
	}
	callers.Wait()

	file := filepath.Join(parent, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if durable.PrivateFolder(file) == nil {
		t.Error("a file was accepted as a private folder")
	}
}

func TestRenameWaitsForAReader(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	from, to := filepath.Join(dir, "new"), filepath.Join(dir, "old")
	if err := errors.Join(durable.PrivateFolder(dir), durable.PrivateFolder(dir), os.WriteFile(from, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	reader, err := os.Create(to)
	if err != nil {
		t.Fatal(err)
	}
	attempts := 0
	err = durable.RetryWhileOpen(func() error {
		if attempts++; attempts == 3 {
			reader.Close()
		}
		return os.Rename(from, to)
	})
	if err != nil || attempts < 3 {
		t.Errorf("after %d attempts: %v", attempts, err)
	}
}
