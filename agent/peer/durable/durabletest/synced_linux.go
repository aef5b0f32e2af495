package durabletest

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

const (
	tracedVariable = "IDLEGRID_TEST_SYNCED"
	// acknowledged is what the traced process writes when the test's part is over.
	acknowledged = "acknowledged"
	// tracedCalls are those that write, those that make names, and those that sync.
	tracedCalls = "write,writev,pwrite64,pwritev,ftruncate,fallocate,copy_file_range,openat,mkdirat,linkat,renameat,renameat2,fsync,fdatasync"
)

// Synced runs a test in a process of its own, under strace. It fails unless all that write wrote, made and renamed in the folder
// dir had been synced when it returned. Nothing else shows what a power cut takes: what a process that is killed gave to the
// system stays.
func Synced(t *testing.T, write func(t *testing.T, dir string)) {
	t.Helper()
	if dir := os.Getenv(tracedVariable); dir != "" {
		write(t, dir)
		fmt.Println(acknowledged)
		return
	}
	if out, err := exec.CommandContext(t.Context(), "strace", "-o", os.DevNull, "true").CombinedOutput(); err != nil {
		testenv.Missing(t, "strace does not work: %v (Debian: apt install strace)\n%s", err, out)
	}
	program, err := os.Executable()
	testenv.Check(t, err)
	dir, trace := t.TempDir(), filepath.Join(t.TempDir(), "trace")
	// With -y a call shows its files' paths, and with -z it is one line, written when it has ended.
	cmd := exec.CommandContext(t.Context(), "strace", "-f", "-y", "-z", "-qq", "-e", "signal=none", "-e", "trace="+tracedCalls, "-o", trace,
		program, "-test.run", "^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), tracedVariable+"="+dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	text, err := os.ReadFile(trace)
	testenv.Check(t, err)
	before, _, ended := strings.Cut(string(text), `"`+acknowledged)
	changes, left := unsynced(before, dir)
	if !ended || changes == 0 {
		t.Fatalf("the trace shows %d changes in %s, and an acknowledgement: %t\n%s", changes, dir, ended, text)
	}
	if len(left) > 0 {
		t.Errorf("a power cut takes what was acknowledged, for these were not synced: %q\n%s", left, before)
	}
}

var (
	// tracedCall finds a call's name, and the path of its first file or folder.
	tracedCall = regexp.MustCompile(`^\d+ +(\w+)\([^<]*<([^>]*)>`)
	// named finds the names that a call makes or takes away, each with the folder that it is relative to.
	named = regexp.MustCompile(`<([^>]*)>, "([^"]*)"`)
)

// unsynced counts the changes below dir in a trace, and returns the files and folders that were not synced after theirs.
func unsynced(trace, dir string) (changes int, left []string) {
	changed := map[string]bool{}
	change := func(path string) {
		if path == dir || strings.HasPrefix(path, dir+"/") {
			changed[path] = true
			changes++
		}
	}
	for line := range strings.Lines(trace) {
		call := tracedCall.FindStringSubmatch(line)
		if call == nil {
			continue
		}
		switch name, path := call[1], call[2]; name {
		case "fsync", "fdatasync":
			delete(changed, path)
		case "openat", "mkdirat", "linkat", "renameat", "renameat2":
			if name == "openat" && !strings.Contains(line, "O_CREAT") {
				continue
			}
			for _, n := range named.FindAllStringSubmatch(line, -1) {
				if !filepath.IsAbs(n[2]) {
					n[2] = filepath.Join(n[1], n[2])
				}
				change(filepath.Dir(n[2]))
			}
		default:
			change(path)
		}
	}
	return changes, slices.Sorted(maps.Keys(changed))
}
