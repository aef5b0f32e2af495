package environment

import (
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"idlegrid/jobs"
)

// parseWith parses a file that may include the others, which are given as name and content in turn.
func parseWith(name, text string, others ...string) (Request, error) {
	return ParseFiles(name, []byte(text), func(path string) ([]byte, error) {
		for i := 0; i < len(others); i += 2 {
			if others[i] == filepath.ToSlash(path) {
				return []byte(others[i+1]), nil
			}
		}
		return nil, errors.New("does not exist")
	})
}

const requirementsText = `# dependencies: see README
-i https://pypi.org/simple
--prefer-binary

numpy==1.26.4 \
    --hash=sha256:aa \
    --hash sha256:bb
    # via pandas
pandas[excel] >=2 ; python_version > "3.8"  # café
six @ file:///tmp/build/80754af9/six_1644875935023/work
-r sub\more.txt
--constraint=limits.txt
./wheels/own-1.0-py3-none-any.whl
python=3.12.4=h1_0
tqdm=4.66.1=pypi_0`

func TestRequirementsInEveryEncoding(t *testing.T) {
	crlf := strings.ReplaceAll(requirementsText, "\n", "\r\n")
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(crlf)
	want := Request{
		Packages: []string{"python=3.12.4=h1_0"}, Constraints: []string{"pytz<2025"},
		Pip:    []string{"numpy==1.26.4", `pandas[excel] >=2 ; python_version > "3.8"`, "six", "scipy~=1.11", "tqdm==4.66.1"},
		Wheels: []string{filepath.FromSlash("wheels/own-1.0-py3-none-any.whl")},
	}
	for name, text := range map[string]string{
		"plain": requirementsText, "CRLF": crlf, "BOM": "\ufeff" + crlf, "UTF-16": utf16, "Latin-1": strings.ReplaceAll(crlf, "é", "\xe9"),
	} {
		got, err := parseWith("requirements.txt", text, "sub/more.txt", "-r ../requirements.txt\nscipy~=1.11", "limits.txt", "pytz<2025")
		if got.Positions["six"] != (Position{10, 1}) || got.Positions["scipy~=1.11"] != (Position{2, 1}) ||
			got.IncludedFrom["six"] != "" || got.IncludedFrom["scipy~=1.11"] != filepath.FromSlash("sub/more.txt") {
			t.Errorf("%s: the positions are %v in %v", name, got.Positions, got.IncludedFrom)
		}
		if len(got.Notes) != 2 {
			t.Errorf("%s: got %q, want notes about the hashes and the missing version", name, got.Notes)
		}
		if got.Positions, got.IncludedFrom, got.Notes = nil, nil, nil; err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

const pyprojectText = `[build-system]
requires = ["numpy"]

[project]
requires-python = ">= 3.10"
dependencies = [
  # "numpy" must stay first
  "numpy",
  "tomli; python_version < \"3.11\"",
]
optional-dependencies = {test = ["pytest"]}
`

func TestPyproject(t *testing.T) {
	got, err := parseWith("pyproject.toml", pyprojectText)
	const tomli = `tomli; python_version < "3.11"`
	want := Request{Packages: []string{"python >=3.10"}, Pip: []string{"numpy", tomli}, Positions: map[string]Position{
		"python >=3.10": {5, 20}, "numpy": {8, 4}, tomli: {9, 4},
	}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	got, err = parseWith("pyproject.toml", "[project]\ndynamic = ['dependencies']\n[tool.setuptools.dynamic]\ndependencies = {file = ['r.in']}", "r.in", "six")
	if err != nil || fmt.Sprint(got.Pip) != "[six]" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestCondaFileUnderAnyName(t *testing.T) {
	for _, text := range []string{"dependencies: [numpy]", `{"name": "a", "dependencies": ["numpy"]}`} {
		if got, err := parseWith("env.txt", text); err != nil || fmt.Sprint(got.Packages) != "[numpy]" {
			t.Errorf("%s: got %+v, %v", text, got, err)
		}
	}
}

func TestRefusalsHaveAPlaceAndARemedy(t *testing.T) {
	for _, c := range []struct{ name, text, place, remedy string }{
		{"r.txt", "# nothing", "r.txt: lists no packages", "numpy>=2"},
		{"r.txt", "a\n-e .", "r.txt:2:1: editable", "pip wheel"},
		{"r.txt", "a\n.", "r.txt:2:1: URLs", "pip wheel"},
		{"r.txt", "a @ git+https://secret@host/a.git", "r.txt:1:1: URLs", "pip wheel"},
		{"r.txt", "https://host/a-1-py3-none-any.whl?token=secret", "r.txt:1:1: URLs", "pip wheel"},
		{"r.txt", "--extra-index-url https://u:secret@host/simple", "r.txt:1:1: --extra-index-url", "pip download"},
		{"r.txt", "-r https://u:secret@host/r.txt", "r.txt:1:1: expected the path", "job's folder"},
		{"r.txt", "-r other.txt", "r.txt:1:1: other.txt does not exist", ""},
		{"r.txt", "--user", "r.txt:1:1: the option --user", "remove"},
		{"r.txt", "a \\\n>=1\npip install numpy", "r.txt:3:1", "one project at a time"},
		{"r.txt", "a\nb\x00=\x00", "r.txt:2:2", "UTF-8"},
		{"r.txt", "@EXPLICIT\nhttps://host/a.conda", "r.txt:1:1", "conda env export"},
		{"uv.lock", "version = 1", "uv.lock: is not", "uv export"},
		{"p.toml", "[project]\ndependencies = [numpy]", "p.toml:2:", "plain quotes"},
		{"p.toml", "[project]\ndependencies = {numpy = '1'}", "p.toml:2:1", `["numpy>=2"`},
		{"p.toml", "[project]\nrequires-python = '3.11'", "p.toml:2:20", ">=3.11"},
		{"p.toml", "[project]\ndynamic = ['dependencies']", "p.toml:2:1", "requirements.txt"},
		{"p.toml", "\n[tool.poetry.dependencies]\nnumpy = '^1'", "p.toml:2:1", "poetry export"},
		{"p.toml", "[project]\ndependencies = ['Own']\n[tool.uv.sources]\nown = {path = 'x'}", "p.toml:2:18", "wheel"},
		{"p.toml", "[tool.black]", "p.toml: lists no packages", "[project]"},
		{"e.yml", "channels: https://u:secret@host/main", "e.yml:1:11", "list"},
		{"e.yml", "channels: https://u:" + strings.Repeat("secret", 20) + "@host/main", "e.yml:1:11", "list"},
	} {
		_, err := parseWith(c.name, c.text)
		message, hint, _ := strings.Cut(fmt.Sprint(err), "hint:")
		if jobs.KindOf(err) != jobs.Invalid || !strings.HasPrefix(message, c.place) || !strings.Contains(hint, c.remedy) || strings.Contains(message+hint, "secret") {
			t.Errorf("%q: got %v\nwant %q and %q", c.text, err, c.place, c.remedy)
		}
	}
}

// fuzzFile checks that a file is either refused or yields entries that have a position and that Resolve can read.
func fuzzFile(f *testing.F, name, seed string) {
	f.Add(seed)
	f.Fuzz(func(t *testing.T, text string) {
		request, err := ParseFiles(name, []byte(text), func(string) ([]byte, error) { return []byte("six"), nil })
		if (err == nil) != (len(request.Positions) > 0) {
			t.Fatalf("got %+v with error %v", request, err)
		}
		if _, err := parsePip(request); err != nil {
			t.Fatal(err)
		}
	})
}

func FuzzRequirements(f *testing.F) { fuzzFile(f, "requirements.txt", requirementsText) }

func FuzzPyproject(f *testing.F) { fuzzFile(f, "pyproject.toml", pyprojectText) }
