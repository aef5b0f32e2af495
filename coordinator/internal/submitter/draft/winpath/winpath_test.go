package winpath

import (
	"io/fs"
	"path"
	"strings"
	"testing"
	"testing/fstest"
)

var folder = fstest.MapFS{"data/a.csv": {}, "data/B.CSV": {}, "data/[1].txt": {}, "data/.hidden.csv": {}, "data/d/x.csv": {}, ".git/a.csv": {}, "data/d/y": {}}

func TestClassify(t *testing.T) {
	for want, texts := range map[Kind]string{
		Existing: `data\a.csv .\data\ data\*.csv data\?.csv data\d data/d\x.csv data\[1].txt *\a.csv`,
		New:      `data\new.csv data\run1 data\t1\b.csv .\new data\*.png`,
		Possible: `new\a.csv data\t#.csv CORP\name`,
		Outside:  `D:\data c:/a \\server\share\a ..\a ..\..\*.csv`,
		Text:     `\d+ data\d+ data\.csv data\. data\.* data\n .\S+ .*\.csv \\ \\d+\\. a:\s+ https://host/a.csv?x word`,
	} {
		for text := range strings.FieldsSeq(texts) {
			if got := Classify(folder, text); got != want {
				t.Errorf("%s is of kind %d, want %d", text, got, want)
			}
		}
	}
}

func TestGlob(t *testing.T) {
	for pattern, want := range map[string]string{
		`data\*.csv`: "data/B.CSV data/a.csv", `.\*\a.csv`: "./data/a.csv", `data\[1]*`: "data/[1].txt", `data\*\`: "data/d/",
		`data\.*`: "data/.hidden.csv", `data\d\*.*`: "data/d/x.csv data/d/y", `none\*`: "", `..\*`: "", `\*`: "",
	} {
		if got, err := Glob(folder, pattern); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s matches %q (%v), want %q", pattern, got, err, want)
		}
	}
}

func TestRelative(t *testing.T) {
	for _, c := range []struct{ dir, text, want string }{
		{`C:\Work`, `c:\work\a`, `.\a`},
		{`C:\Work`, `C:/Work`, `.`},
		{`C:\Work`, `C:\Workshop\a`, `C:\Workshop\a`},
		{`H:\`, `H:\a`, `.\a`},
		{`H:\`, `h:`, `h:`},
		{`\\server\share`, `\\SERVER\share\a`, `.\a`},
	} {
		if got, changed := Relative(c.dir, c.text); got != c.want || changed != (got != c.text) {
			t.Errorf("%s in %s is %s (%v), want %s", c.text, c.dir, got, changed, c.want)
		}
	}
}

func FuzzGlobStaysInTheFolder(f *testing.F) {
	f.Add(`data\..\*\*.csv`)
	f.Fuzz(func(t *testing.T, pattern string) {
		pattern = pattern[:min(len(pattern), 40)]
		matches, err := Glob(folder, pattern)
		if err != nil || len(matches) == 0 && Classify(folder, pattern) == Existing {
			t.Fatalf("%q matches %q: %v", pattern, matches, err)
		}
		for _, name := range matches {
			if _, err := fs.Stat(folder, path.Clean(name)); err != nil {
				t.Errorf("%q matches %q: %v", pattern, name, err)
			}
		}
	})
}
