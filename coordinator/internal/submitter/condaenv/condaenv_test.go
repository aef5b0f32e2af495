package condaenv

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

var histories = map[string]string{
	`# update specs: ["python=3.12", "NumPy<2.3"]`:                                            "map[numpy: python:]",
	"# create specs: [u'a', u'b']\r\n# remove specs: ['a']\r\n# neutered specs: ['c']":        "map[b:]",
	`# update specs: ['conda-forge/linux-64::a==1=h1_0', "b[version='>=1,<2']", 'c >=1, <2']`: "map[a: b: c:]",
	`# update specs: ['a[build=*mkl]', "b=*=mpi_*", "c[build=\"*x\"]", "d=1.*", 'e 1 py*']`:   "map[a:*mkl b:mpi_* c:*x d: e:py*]",
	"# cmd: conda install a\n+defaults::a-1-0\n# update specs: []":                            "map[]",
}

func TestHistory(t *testing.T) {
	for text, want := range histories {
		if got := fmt.Sprint(parseHistory(text)); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func FuzzHistory(f *testing.F) {
	for text := range histories {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for name, build := range parseHistory(text) {
			if name == "" || strings.ContainsAny(name+build, " ,'\"=\n") {
				t.Errorf("%q, %q", name, build)
			}
		}
	})
}

func TestChannels(t *testing.T) {
	for url, want := range map[string]string{
		"https://example.org/conda-forge/noarch/a-1-0.conda":          "false",
		"https://example.org/pkgs/main/win-64/a-1-0.conda":            "false",
		"https://example.org/bioconda/linux-64/a-1-0.tar.bz2":         "biocondafalse",
		"https://example.org/conda-forge/office/linux-64/a-1-0.conda": "true",
		"file:///build/main/noarch/a-1-0.conda":                       "true",
		"":                                                            "true",
	} {
		if p := (&Environment{}).describe("a", record{URL: url}); fmt.Sprint(p.Channel, p.IsPrivate) != want {
			t.Errorf("%s: %+v", url, p)
		}
	}
}

func TestEnvironment(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, recordsFolder), fstest.MapFS{
		"history":           {Data: []byte(`# update specs: ["asked", "gone"]`)},
		"top-1.0-0.json":    {Data: []byte(`{"size": 5, "depends": ["asked >=1", "lib-a"], "files": ["share/bin/tool"]}`)},
		"asked-2-py_0.json": {Data: []byte(`{"size": 5}`)},
		"lib-a-3-0.json":    {Data: []byte(`{"files": ["bin/tool", "Library/bin/tool.exe", "bin.AVX2_256/gmx"]}`)},
	}); err != nil {
		t.Fatal(err)
	}
	e, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"bin/tool": "lib-a", "Library/bin/tool.exe": "lib-a", "bin.AVX2_256/gmx": "lib-a", "bin/too": ""} {
		program := filepath.Join(dir, name)
		if got, err := e.Owner(program); got != want || err != nil || DirOf(program) != dir {
			t.Errorf("%s: %q in %q, %v", name, got, DirOf(program), err)
		}
	}
	if found := DirOf(filepath.Join(dir, "venv", "bin", "tool")); found != "" {
		t.Errorf("a subfolder's program belongs to %s", found)
	}
	if got, err := e.Requested(10); err != nil || len(got) != 2 || got[0].Name+got[0].Version+got[1].Name != "asked2top" {
		t.Errorf("requested: %v, %v", got, err)
	}
	if _, err := e.Requested(9); !errors.Is(err, ErrTooLarge) {
		t.Errorf("above the limit: %v", err)
	}
}
