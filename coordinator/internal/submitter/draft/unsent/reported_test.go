package unsent

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

func TestReportedMissing(t *testing.T) {
	dir := filepath.Join(newFolder(t, "job/ref.csv job/file job/data/b.fq job/out/old job/lib/util.py shared/rates.txt"), "job")
	for stderr, want := range map[string]string{
		"cat: data/b.fq: No such file or directory":                            "file data/b.fq",
		"FileNotFoundError: [Errno 2] No such file or directory: './ref.csv'":  "file ref.csv",
		"  cannot open file '/work/ref.csv': No such file or directory\r\n":    "file ref.csv",
		`Could not find file "data\b.fq".`:                                     "file data/b.fq",
		"sh: 1: cd: can't cd to data":                                          "file data",
		"ModuleNotFoundError: No module named 'lib.util'":                      "file lib/util.py, folder lib",
		"sh: 1: cannot create out/1.txt: Directory nonexistent":                "folder out",
		"awk: cannot open ../shared/rates.txt (No such file or directory)":     "outside ../shared/rates.txt",
		"cat: ref.csv: No such file\n" + strings.Repeat("a: not found\n", 999): "file ref.csv",
		"cat: nowhere/a.txt: No such file or directory":                        "",
		"rm: cannot remove 'ref.csv': No such file or directory":               "",
		"mkdir: cannot create directory ‘../new’: Read-only file system":       "outside ../new",
		"EROFS: read-only file system, mkdir '../new'":                         "outside ../new",
		"cannot open file '../new/a': No such file or directory":               "outside ../new/a",
		"sh: 1: cannot create ../new/a: Directory nonexistent":                 "outside ../new/a",
		"settings not found in ../new":                                         "",
		"no cache: Read-only file system: 'data'":                              "",
		"reopening ref.csv as a read-only file":                                "",
		"warning: file not found":                                              "",
		"Fontconfig error: cannot open /etc/passwd":                            "",
		"reading ref.csv": "",
	} {
		var got []string
		for _, m := range (&Review{Dir: dir}).ReportedMissing([]byte(stderr)) {
			if got = append(got, fmt.Sprint(m.Kind, " ", m.Name)); !strings.Contains(stderr, m.Reason) {
				t.Errorf("%.80q: the reason is %q", stderr, m.Reason)
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%.80q: got %q, want %q", stderr, got, want)
		}
	}
}

func FuzzReportedMissing(f *testing.F) {
	dir := newFolder(f, "ref.csv data/b.fq")
	f.Add([]byte("cat: data/b.fq: No such file or directory\ncannot open '\\\\host\\share'"))
	f.Fuzz(func(t *testing.T, stderr []byte) {
		for _, m := range (&Review{Dir: dir}).ReportedMissing(stderr) {
			if m.Name == "" || len(m.Reason) > maxReportedLine || m.Kind != Outside && !filepath.IsLocal(m.Name) {
				t.Errorf("got %+v", m)
			}
		}
	})
}

func BenchmarkReportedMissing(b *testing.B) {
	stderr := []byte(strings.Repeat("Epoch 17: loss 0.1234, accuracy 0.9876, remaining time 12 s\n", 17_000))
	b.SetBytes(int64(len(stderr)))
	for b.Loop() {
		(&Review{Dir: "."}).ReportedMissing(stderr)
	}
}
