package executor_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
)

// TestCacheIsVerified damages compiled code in several places, among them the table of functions, which wazero does not check.
func TestCacheIsVerified(t *testing.T) {
	cache := t.TempDir()
	p, prog := executor.NewPool(executor.Options{Cache: cache}), program(t, module{pages: 1}.bytes())
	defer p.Close()
	use := func() (path string, code []byte, info os.FileInfo) {
		prog = new(*prog)
		prog.Memory += 1 << 16 // so that a new child loads the code
		succeed(t, p, prog, unit())
		files, err := filepath.Glob(filepath.Join(cache, "*", "wazero*", "*"))
		if err != nil || len(files) != 1 {
			t.Fatalf("the cache holds %v: %v", files, err)
		}
		code, _ = os.ReadFile(files[0])
		info, _ = os.Stat(files[0])
		return files[0], code, info
	}
	path, intact, first := use()
	if _, _, second := use(); !second.ModTime().Equal(first.ModTime()) {
		t.Error("intact code was compiled again")
	}
	for at := 0; at < min(len(intact), 48); at += 6 {
		damaged := bytes.Clone(intact)
		damaged[at] ^= 1
		if err := os.WriteFile(path, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		if at == 0 { // as in the cache of an older version
			os.Remove(filepath.Join(path, "..", "..", "sha256sums"))
		}
		if _, code, _ := use(); !bytes.Equal(code, intact) {
			t.Errorf("damage at byte %d was not repaired", at)
		}
	}
}

func TestCompiledConfidentialProgramIsDeletedWithItsJob(t *testing.T) {
	cache := t.TempDir()
	p := executor.NewPool(executor.Options{Cache: cache})
	defer p.Close()
	for i, confidential := range []bool{false, true, true} {
		prog := program(t, module{pages: 1}.bytes())
		prog.Job, prog.Confidential = jobs.JobID{byte(1 + i)}, confidential
		succeed(t, p, prog, unit())
	}
	if err := os.Mkdir(filepath.Join(cache, "compiling-job-"+jobs.JobID{2}.String()+"-1"), 0o700); err != nil { // left by a crash
		t.Fatal(err)
	}
	p.SetLiveJobs(func(id jobs.JobID) bool { return id == jobs.JobID{3} })
	p.PurgeCompiled()
	all, err := filepath.Glob(filepath.Join(cache, "*"))
	if err != nil || len(all) != 2 || !strings.HasPrefix(filepath.Base(all[1]), "job-03") {
		t.Errorf("the cache holds %v, %v; want the ordinary program and that of the live job", all, err)
	}
}
