package environment

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"idlegrid/jobs"
)

const exportedFile = `# made by conda
name: analysis
channels:
  - conda-forge
  - defaults
dependencies:
  - _openmp_mutex=4.5=2_gnu # a comment
  - conda-forge::numpy >=1.26,<3
  - pip:
      - tool[fast]==1.0
      - .\wheels\own-1.0-py3-none-any.whl

prefix: C:\Users\ana\miniconda3\envs\analysis
`

func TestParseFileInEveryEncoding(t *testing.T) {
	crlf := strings.ReplaceAll(exportedFile, "\n", "\r\n")
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(crlf)
	want := Request{
		Packages: []string{"_openmp_mutex=4.5=2_gnu", "conda-forge::numpy >=1.26,<3"}, Channels: []string{"conda-forge", "defaults"},
		Pip: []string{"tool[fast]==1.0"}, Wheels: []string{filepath.FromSlash("job/wheels/own-1.0-py3-none-any.whl")},
	}
	for name, text := range map[string]string{"plain": exportedFile, "CRLF": crlf, "BOM": "\ufeff" + crlf, "UTF-16": utf16} {
		got, err := ParseFiles("job/environment.yml", []byte(text), refuseInclude)
		if at := got.Positions["tool[fast]==1.0"]; at != (Position{10, 9}) {
			t.Errorf("%s: the pip requirement is at %v, want 10:9", name, at)
		}
		if got.Positions = nil; err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

func TestParseFileProblems(t *testing.T) {
	for text, want := range map[string]string{
		"":                                      "lists no packages",
		"name: x\ndependencies:\n":              "lists no packages",
		"dependences: [a]":                      "did you mean dependencies?",
		"dependencies: numpy":                   "e.yml:1:15: dependencies: is the text",
		"dependencies: [a]\nvariables: {A: b}":  "env: in job.yaml",
		"dependencies:\n- pip:\n  - -e .":       "e.yml:3:5",
		"dependencies:\n- pip:\n  - -r req.txt": "req.txt cannot be included",
		"dependencies:\n- numpy: 1.2":           "e.yml:2:3",
		strings.Repeat("#", MaxFileSize+1):      "larger than",
	} {
		if _, err := ParseFiles("e.yml", []byte(text), refuseInclude); jobs.KindOf(err) != jobs.Invalid || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %v, want %q", text, err, want)
		}
	}
}

func FuzzParseFile(f *testing.F) {
	f.Add([]byte(exportedFile))
	f.Fuzz(func(t *testing.T, text []byte) {
		request, err := ParseFiles("e.yml", text, refuseInclude)
		if (err == nil) != (len(request.Positions) > 0) {
			t.Fatalf("got %+v with error %v", request, err)
		}
	})
}
