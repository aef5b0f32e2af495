//go:build linux || darwin

package service

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// TestKeepOwner has root write into the state folder of a service's user, where it must not run the daemon.
func TestKeepOwner(t *testing.T) {
	testenv.Root(t)
	const user, group = 1234, 5678
	path := t.TempDir()
	if err := os.Chown(path, user, group); err != nil {
		t.Fatal(err)
	}
	key := filepath.Join(path, "key.pem")
	if err := os.WriteFile(key, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := MayRun(path); jobs.KindOf(err) != jobs.Denied {
		t.Errorf("root runs a daemon in another user's folder: %v", err)
	}
	if err := MayRun(t.TempDir()); err != nil {
		t.Errorf("in its own: %v", err)
	}
	dir, err := os.OpenRoot(path)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	if err := KeepOwner(dir); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(key)
	if err != nil {
		t.Fatal(err)
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); !ok || stat.Uid != user || stat.Gid != group {
		t.Errorf("the key is %+v's", info.Sys())
	}
}
