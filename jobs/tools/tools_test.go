package tools

import (
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestLookup(t *testing.T) {
	for _, tool := range All() {
		for _, program := range tool.Programs {
			if got, ok := Lookup(program); !ok || got.Package != tool.Package {
				t.Errorf("%s is in %q, want %s", program, got.Package, tool.Package)
			}
		}
	}
	for _, name := range []string{"", "r", "FFmpeg", "ffmpeg.exe", "./ffmpeg", "/usr/bin/ffmpeg", "poppler", "gdal_mine"} {
		if tool, ok := Lookup(name); ok {
			t.Errorf("%q is in %s", name, tool.Package)
		}
	}
}

// A difference is printed after "warning: ", with no other text.
func TestDifferencesAreShortSentences(t *testing.T) {
	const maxLength = 110
	form := regexp.MustCompile(`^[a-z][^;\n]*[^.;\s]$`)
	for _, tool := range All() {
		text := tool.Difference
		if text == "" {
			continue
		}
		if len(text) > maxLength || !form.MatchString(text) || strings.Contains(text, ". ") {
			t.Errorf("%q: want at most %d characters, a lower-case start, and no full stop or semicolon", text, maxLength)
		}
		if name := strings.TrimSuffix(tool.Package, "-base"); !strings.Contains(strings.ToLower(text), "conda-forge's "+name+" ") {
			t.Errorf("%q does not name conda-forge's %s", text, name)
		}
	}
}

func TestInstalled(t *testing.T) {
	program := &fstest.MapFile{Mode: 0o755}
	link := func(target string) *fstest.MapFile {
		return &fstest.MapFile{Mode: fs.ModeSymlink | 0o777, Data: []byte(target)}
	}
	for name, c := range map[string]struct {
		root  fstest.MapFS
		found bool
	}{
		"merged /usr":          {fstest.MapFS{"bin": link("usr/bin"), "usr/bin/gs": program}, true},
		"relative link":        {fstest.MapFS{"usr/bin/gs": link("../lib/gs"), "usr/lib/gs": program}, true},
		"alternatives":         {fstest.MapFS{"bin/gs": link("/etc/alternatives/gs"), "etc/alternatives/gs": link("/bin/gs9"), "bin/gs9": program}, true},
		"behind a broken link": {fstest.MapFS{"usr/local/bin/gs": link("gone"), "bin/gs": program}, true},
		"not on PATH":          {fstest.MapFS{"usr/sbin/gs": program}, false},
		"not executable":       {fstest.MapFS{"bin/gs": {Mode: 0o644}}, false},
		"folder":               {fstest.MapFS{"bin/gs/gs": program}, false},
		"link into /opt":       {fstest.MapFS{"bin/gs": link("/opt/gs"), "opt/gs": program}, false},
		"link into /usr2":      {fstest.MapFS{"bin/gs": link("/usr2/gs"), "usr2/gs": program}, false},
		"link out and back":    {fstest.MapFS{"bin/gs": link("/snap/gs"), "snap/gs": link("/bin/snap"), "bin/snap": program}, false},
		"linked folder":        {fstest.MapFS{"usr/local": link("../var/local"), "var/local/bin/gs": program}, false},
		"loop":                 {fstest.MapFS{"bin/gs": link("gs")}, false},
	} {
		if got := installedIn(c.root); len(got) > 1 || slices.Contains(got, "gs") != c.found {
			t.Errorf("%s: found %q", name, got)
		}
	}
}

func TestDifferenceAppliesFromAVersion(t *testing.T) {
	poppler, _ := Lookup("pdftotext")
	for version, want := range map[string]bool{"22.12.0": false, "25.02.0": true, "26": true, "": true} {
		if got := poppler.DifferenceIn(version); (got != "") != want {
			t.Errorf("%q: got %q", version, got)
		}
	}
}
