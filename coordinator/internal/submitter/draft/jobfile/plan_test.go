package jobfile_test

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

func loadSample(t *testing.T, yaml string) (*jobfile.Spec, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"p.wasm": jobfiletest.Module("p"), "fit.py": "", "sim": "#!/bin/sh\n", "dos.sh": "#!/bin/sh\r\n", "part0.txt": "0", "part1.txt": "1",
		"data/a b.csv": "a", "data/c[1].csv": "c", "sets/x/1.txt": "", "sets/x/2.dat": "", "sets/y/3.txt": "",
		"runs.csv": "Runs\nset;run id\nx;007\ny;$(reboot) ${unit}\n", "lines.txt": "\ufeffone two\r\n\r\n three\r\n", "ragged.csv": "a,b\n1,2\n3\n",
		"padded.txt": "one\r\ntwo \r\n",
	} {
		path := filepath.Join(dir, name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o700))
		check(t, os.WriteFile(path, []byte(text), 0o700))
	}
	return jobfiletest.Read("name: j\n"+yaml, dir)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// open plans a job as an agent does, from its encoded manifest.
func open(t *testing.T, yaml string) (*plan.Plan, plan.ReadBlob) {
	t.Helper()
	spec, err := loadSample(t, yaml)
	check(t, err)
	if spec.Program != "" { // The pinned seeds are those of this program.
		write(t, filepath.Join(spec.Dir, spec.Program), "\x00asm")
		spec.Checked[spec.Program] = blob("\x00asm").Digest
	}
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	check(t, err)
	m, err := manifest.Decode(build.Payload)
	check(t, err)
	check(t, m.Supported())
	p, err := plan.Open(m, build.ReadBlob)
	check(t, err)
	if !reflect.DeepEqual(m, build.Manifest) || len(p.AllBlobs()) != len(build.Files) {
		t.Fatalf("decoded %+v with %d blobs, built %+v with %d", m, len(p.AllBlobs()), build.Manifest, len(build.Files))
	}
	return p, build.ReadBlob
}

func unit(t *testing.T, p *plan.Plan, n uint64) *plan.Unit {
	t.Helper()
	u, err := p.Unit(n)
	check(t, err)
	return u
}

func TestUnits(t *testing.T) {
	// Each unit is shown as its words, then +FILE for each file that it sees, and <FILE for its standard input.
	for yaml, want := range map[string][]string{
		"command: echo ${unit}\nunits: 2\nmemory: 64GiB\ncores: 4":                    {"echo|0", "echo|1"},
		"command: [echo, '${unit}']\nunits: {count: 2, first: 1}":                     {"echo|1", "echo|2"},
		"command: python -u fit.py ${file}\nunits: {files: data/*.csv}":               {"python|-u|fit.py|data/a b.csv +fit.py +data/a b.csv", "python|-u|fit.py|data/c[1].csv +fit.py +data/c[1].csv"},
		"command: python -W ignore -u fit.py gone.py\nunits: 1":                       {"python|-W|ignore|-u|fit.py|gone.py +fit.py"},
		"command: python -m tool gone.py\nunits: 1":                                   {"python|-m|tool|gone.py"},
		"command: e it’s 1–2 '–a' \"“b”\u00a0c\"\nunits: 1":                           {"e|it’s|1–2|–a|“b”\u00a0c"},
		"command: sim \"a b\" '' c\\ d $${x}\nargs: [e]\nunits: 1":                    {"./sim|a b||c d|${x}|e +sim"},
		"command: e ${b}${a}\nunits: {parameters: {b: [x, y], a: [01, 2.0]}}":         {"e|x01", "e|x2.0", "e|y01", "e|y2.0"},
		"command: e ${a}\nunits: {parameters: {a: {from: 0, to: 0.3, step: 0.1}}}":    {"e|0", "e|0.1", "e|0.2", "e|0.3"},
		"command: e ${a}\nunits: {parameters: {a: {from: 1e1, to: -7, step: -8}}}":    {"e|10", "e|2", "e|-6"},
		"command: e ${run id}\ninputs: ['sets/${set}']\nunits: {table: runs.csv}":     {"e|007 +sets/x/1.txt +sets/x/2.dat", "e|$(reboot) ${unit} +sets/y/3.txt"},
		"command: e\ninputs: ['sets/${set}/*.txt', sets/y]\nunits: {table: runs.csv}": {"e +sets/y/3.txt +sets/x/1.txt", "e +sets/y/3.txt"},
		"program: p.wasm\nargs: ['${line}']\nunits: {lines: lines.txt}":               {"one two", " three"},
		"program: p.wasm\nstdin: part${unit}.txt\nunits: {count: 2}":                  {" <part0.txt", " <part1.txt"},
		"command: sh -c 'echo ${a} > x'\ninputs: fit.py\nunits: {parameters: {a: 1}}": {"sh|-c|echo 1 > x +fit.py"},
	} {
		p, _ := open(t, yaml)
		var got []string
		for n := range p.Manifest.Units {
			u := unit(t, p, n)
			text := strings.Join(u.Args, "|")
			for _, in := range slices.Concat(p.Shared(), u.Inputs) {
				text += " +" + in.Path
			}
			if u.Stdin.Path != "" {
				text += " <" + u.Stdin.Path
			}
			got = append(got, text)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s\n got %q\nwant %q", yaml, got, want)
		}
	}
}

func TestMistakesNameFileAndLine(t *testing.T) {
	for yaml, want := range map[string]string{
		"command: python gone.py\nunits: 1":                            `job.yaml:2:10: command: "gone.py" does not exist`,
		"command: e ${flie}\nunits: {files: data}":                     "job.yaml:2:10: command: has the unknown variable ${flie}\n  hint: this job has ${file}, ${unit}",
		"command: e ${file}\nunits: {files: data/*.tsv}":               `job.yaml:3:16: units.files: "data/*.tsv" matches no file`,
		"command: e\nstdin: part${unit}.txt\nunits: 1000000000":        `job.yaml:3:8: stdin of unit 2: "part2.txt" does not exist`,
		"command: e\ninputs: ['${a}']\nunits: {parameters: {a: ../x}}": "leaves the job's folder",
		"command: e ${a}\nunits: {table: ragged.csv}":                  `ragged.csv:3:1: has no cell for the column "b"`,
		"command: bash -euo pipefail gone.sh\nunits: 1":                `job.yaml:2:10: command: "gone.sh" does not exist`,
		"command: e a\u00a0b\nunits: 1":                                "has a no-break or other special space (U+00A0)",
		"command: e “a b”\nunits: 1":                                   "has the typographic quote “",
		"command: e --title=‘a b’\nunits: 1":                           "has the typographic quote ‘",
		"command: e –n 5\nunits: 1":                                    "starts with the dash –",
		"command: e > out\nunits: 1":                                   "has the shell operator >",
		"command: e data\\a.csv\nunits: 1":                             "has a backslash",
		"command: sh -ec 'echo ${run id}'\nunits: {table: runs.csv}":   `write "$GRID_PARAM_run_id" instead`,
		"command: ./dos.sh\nunits: 1":                                  "has Windows line endings",
		"command: ./p.wasm\nunits: 1":                                  "is a WebAssembly module",
		"command: [python fit.py]\nunits: 1":                           "separate the words of a list by commas",
		"command: e\nprogram: p.wasm\nunits: 1":                        "cannot be used together with command",
		"program: p.wasm\npackages: [numpy]\nunits: 1":                 "applies only to native commands",
		"program: p.wasm\ncores: 2\nunits: 1":                          "has one thread",
		"command: e ${unit}\nunits: {parameters: {unit: [kg]}}":        "both the unit's number and",
		"command: e\nunits: {parameters: {a: {from: 1, to: 0}}}":       "never reaches to",
		"command: e\nunits: {parameters: {a: {from: 0, to: 1e30}}}":    "more than 1000000 values",
		"command: e\nunits: {files: data}\ncombine: e ${file}":         "combine runs once",
	} {
		if _, err := loadSample(t, yaml); err == nil || !strings.Contains(err.Error(), want) || len(err.(manifest.Problems)) != 1 { //nolint:errorlint // Read promises this type
			t.Errorf("%s\n got %v\nwant %s", yaml, err, want)
		}
	}
}

func TestNotesPointOutLikelyMistakes(t *testing.T) {
	const literal = " is passed as it is written: for each unit's value, write "
	for yaml, want := range map[string]string{
		"command: e $file\nunits: {files: data}":                                    "$file" + literal + "${file}",
		"command: e {}\nunits: {files: data}":                                       "{}" + literal + "${file}",
		"command: e ${a} --b={b}\nunits: {parameters: {a: 1, b: 2}}":                "{b}" + literal + "${b}",
		"program: p.wasm\nargs: ['%unit%']\nunits: 2":                               "%unit%" + literal + "${unit}",
		"command: e ${line}\nunits: {lines: padded.txt}":                            `padded.txt: spaces at the end of a line are part of ${line}, as in "two "`,
		"command: e ${line}\nunits: {lines: lines.txt}":                             "",
		"command: find ${file} -exec e {} +\nunits: {files: data}":                  "",
		"command: [sh, -c, 'file=$GRID_PARAM_file; e $file']\nunits: {files: data}": "",
	} {
		spec, err := loadSample(t, yaml)
		check(t, err)
		if got := strings.Join(spec.Notes, "\n"); got != want {
			t.Errorf("%s\n got %s\nwant %s", yaml, got, want)
		}
	}
}

const plainJob = "program: p.wasm\nargs: ['${unit}']\nenv: {A: b}\nstdin: part0.txt\ninputs: [sim]\n"

func TestSeeds(t *testing.T) {
	const released = "ede64a6bdae243722f28da01f22b0444c0ec19a6654f1c33e718bc90ba45966e" // of unit 2, computed by the first release
	for _, test := range []struct {
		yaml     string
		unit     uint64
		same     bool
		features []string
	}{
		{"units: 3", 2, true, nil},
		{"units: 9\npriority: 5\nmax_failures: 1\nmemory: 1GiB", 2, true, nil},
		{"units: {count: 1, first: 2}", 0, true, []string{"first"}},
		{"units: 3\nseed: 1", 2, false, []string{"seed"}},
		{"units: 3\noutputs: ['*']", 2, false, []string{"outputs"}},
		{"units: {files: sets}", 2, false, []string{"roles"}},
	} {
		p, _ := open(t, plainJob+test.yaml)
		if got := fmt.Sprintf("%x", unit(t, p, test.unit).Seed); (got == released) != test.same || !slices.Equal(p.Manifest.Features, test.features) {
			t.Errorf("%s: seed %s, features %q", test.yaml, got, p.Manifest.Features)
		}
	}
}

func TestNativeUnitsGetTheirValuesAndDistinctSeeds(t *testing.T) {
	p, _ := open(t, "command: e\nenv: {X: '${a b}'}\nunits: {parameters: {a b: {from: 1, to: 100000}}}")
	if got := fmt.Sprint(unit(t, p, 1).Env); !strings.HasPrefix(got, "[{X 2} {GRID_PARAM_a_b 2} {GRID_UNIT 1} {GRID_SEED ") {
		t.Fatal(got)
	}
	seeds := map[string]bool{}
	for n := range p.Manifest.Units {
		seeds[unit(t, p, n).Env[3].Value] = true
	}
	if len(seeds) != 100000 {
		t.Errorf("%d distinct seeds", len(seeds))
	}
}

func TestRerunUnitsEqualTheOriginals(t *testing.T) {
	p, read := open(t, "command: e ${file} ${unit}\nunits: {files: sets, first: 1}")
	m := p.Manifest.RerunOf(jobs.JobID{1}, []uint64{2})
	m.Memory = 8 << 30
	again, err := plan.Open(m, read)
	check(t, err)
	if got, want := unit(t, again, 0), unit(t, p, 2); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	p.Manifest.Units++
	if _, err := plan.Open(p.Manifest, read); jobs.KindOf(err) != jobs.Invalid {
		t.Errorf("more units than rows: %v", err)
	}
}
