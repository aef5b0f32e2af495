package service

import (
	"os"
	"path/filepath"
	"testing"
)

// TestCutLog writes to a log as launchd has a daemon do it: through a file that stays open.
func TestCutLog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.log")
	log, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	for i, step := range []struct{ write, log, old string }{
		{"12345", "12345", ""},
		{"678", "", "45678"},
		{"90", "90", "45678"},
		{"abcdef", "", "bcdef"},
	} {
		if _, err := log.WriteString(step.write); err != nil {
			t.Fatal(err)
		}
		if err := cutLog(path, 5); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(path)
		old, _ := os.ReadFile(path + ".old") // there is none at first
		if err != nil || string(got) != step.log || string(old) != step.old {
			t.Errorf("step %d: %q and %q, %v, expected %q and %q", i, got, old, err, step.log, step.old)
		}
	}
}

// TestCutLogWithoutRoom empties a log though its end cannot be kept.
func TestCutLogWithoutRoom(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.log")
	if err := os.WriteFile(path, []byte("123456"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(path+".old", 0o700); err != nil {
		t.Fatal(err)
	}
	err := cutLog(path, 5)
	if info, gone := os.Stat(path); err == nil || gone != nil || info.Size() != 0 {
		t.Errorf("%v, %v, %v", err, info, gone)
	}
}

// flakyFile fails its first two writes.
type flakyFile struct {
	writes int
	text   string
}

func (f *flakyFile) Write(p []byte) (int, error) {
	if f.writes++; f.writes <= 2 {
		return 0, os.ErrPermission
	}
	f.text += string(p)
	return len(p), nil
}

func TestLogSurvivesFailedWrites(t *testing.T) {
	file := new(flakyFile)
	log := &lossyLog{file: file}
	for _, line := range []string{"a\n", "b\n", "c\n", "d\n"} {
		if n, err := log.Write([]byte(line)); n != len(line) || err != nil {
			t.Fatalf("wrote %d bytes: %v", n, err)
		}
	}
	if want := "\n[4 bytes of this log were lost: permission denied]\nc\nd\n"; file.text != want {
		t.Errorf("the log is %q, want %q", file.text, want)
	}
}
