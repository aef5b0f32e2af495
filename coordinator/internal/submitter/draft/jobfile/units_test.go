package jobfile_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/jobs"
	"idlegrid/jobs/plan"
)

func unitsFolder(t testing.TB) string {
	return folder(t, map[string]string{
		"reads/a_R1.fq": "", "reads/a_R2.fq": "", "reads/b_x_R1.fq": "", "reads/b_x_R2.fq": "", "reads/c_R1.fq": "",
		"subjects/s1/s1.txt": "", "subjects/s2/other.txt": "", "subjects/.cache/x": "", "{odd}/x.txt": "", "-dash.tar.gz": "", ".rc": "",
		"subjects/old/job.json": "{}", "subjects/old/units/.keep": "",
		"samples.csv": "id,r2\na,a_R2.fq\nc,\n", "named.csv": "f,f.name\nx/y,z\n", "spaced.txt": "id  dose\n1   10\n2   20\n",
		"commands.txt": "echo a | tr a b\ncat in.txt\n", "script.txt": "cd data\n# list\nls\n", "list.txt": "subjects/s1\n",
		"rates.csv": "rate;remark\n0,25;#N/A\n1,5;\n", "padded.csv": "f,g\nin.txt ,NA\n",
	})
}

// describeUnits shows each unit as an agent resolves it: its words, then +FILE for each of its own files.
func describeUnits(t testing.TB, spec *jobfile.Spec) (units []string) {
	t.Helper()
	build, err := spec.Build(jobs.KeyID{1}, noon)
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.Open(build.Manifest, build.ReadBlob)
	if err != nil {
		t.Fatal(err)
	}
	for n := range min(p.Manifest.Units, 20) {
		u, err := p.Unit(n)
		if err != nil {
			t.Fatal(err)
		}
		text := strings.Join(u.Args[1:], "|")
		for _, in := range u.Inputs {
			text += " +" + in.Path
		}
		units = append(units, text)
	}
	return units
}

var unitSourceCases = map[string][]string{
	"e ${file} ${k}\nunits: {parameters: {k: [1, 2]}, files: data/*.csv}": {
		"data/a.csv|1 +data/a.csv", "data/a.csv|2 +data/a.csv", "data/b.csv|1 +data/b.csv", "data/b.csv|2 +data/b.csv",
	},
	"e ${file.stem}${k}\nunits: {files: data/*.csv, parameters: {k: [1, 2]}}": {
		"a1 +data/a.csv", "a2 +data/a.csv", "b1 +data/b.csv", "b2 +data/b.csv",
	},
	"e ${id}${k}${repeat}\nunits: {table: samples.csv, parameters: {k: [x, y]}, count: 2}": {"ax0", "ax1", "ay0", "ay1", "cx0", "cx1", "cy0", "cy1"},
	"e ${line.name} ${repeat}\nunits: {lines: list.txt, count: 2}":                         {"s1|0", "s1|1"},
	"e ${file.name} ${file.stem} ${file.dir}\nunits: {files: [data/deep/c.csv, '*.gz', .rc]}": {
		"-dash.tar.gz|-dash.tar|. +-dash.tar.gz", ".rc|.rc|. +.rc", "c.csv|c|data/deep +data/deep/c.csv",
	},
	"e ${f.name} ${f.dir}\nunits: {table: named.csv}":         {"z|x"},
	"e ${r2.stem}\nunits: {table: samples.csv}":               {"a_R2", ""},
	"e ${file}\nunits: {files: subjects/*/}":                  {"subjects/s1 +subjects/s1/s1.txt", "subjects/s2 +subjects/s2/other.txt"},
	"e ${file}\nunits: {files: data/*/}":                      {"data/a.csv +data/a.csv", "data/b.csv +data/b.csv"},
	"e ${folder.name}\nunits: {folders: data/*}":              {"deep +data/deep/c.csv +data/deep/d.txt"},
	"e ${n}\nunits: {folders: 'subjects/s{n}'}":               {"1 +subjects/s1/s1.txt", "2 +subjects/s2/other.txt"},
	"e ${s}\nunits: {files: 'subjects/{s}/{s}.txt'}":          {"s1 +subjects/s1/s1.txt"},
	"e ${s}\nunits: {files: '**/${s}_R[^1].fq'}":              {"a +reads/a_R2.fq", "b_x +reads/b_x_R2.fq"},
	"e ${file}\nunits: {files: '{odd}/*.txt'}":                {"{odd}/x.txt +{odd}/x.txt"},
	"e ${dose}\nunits: {table: spaced.txt}":                   {"10", "20"},
	"sh -c ${line}\nunits: {lines: commands.txt}":             {"-c|echo a | tr a b", "-c|cat in.txt"},
	"e\ninputs: reads/${r2}\nunits: {table: samples.csv}":     {" +reads/a_R2.fq", ""},
	"e\ninputs: ${f}\nunits: {parameters: {f: ['', in.txt]}}": {"", " +in.txt"},
	"e ${s}\ninputs: reads/${s}_R1.fq\nunits: {files: 'reads/{s}_R2.fq'}": {
		"a +reads/a_R1.fq +reads/a_R2.fq", "b_x +reads/b_x_R1.fq +reads/b_x_R2.fq",
	},
}

func TestUnitSources(t *testing.T) {
	dir := unitsFolder(t)
	for yaml, want := range unitSourceCases {
		spec, err := load(t, dir, "name: j\ncommand: "+yaml)
		if err != nil {
			t.Errorf("%s\n%v", yaml, err)
		} else if got := describeUnits(t, spec); !slices.Equal(got, want) {
			t.Errorf("%s\n got %q\nwant %q", yaml, got, want)
		}
	}
}

// The encoded table is part of a job's identity, so its form and its columns decide the seeds.
func TestUnitTableKeepsItsForm(t *testing.T) {
	dir := unitsFolder(t)
	for units, want := range map[string]string{
		"{files: data/*.csv}":           `{[{file [data/a.csv data/b.csv]}] false [${file}]  map[]}`,
		"{lines: list.txt}":             `{[{line [subjects/s1]}] false []  map[]}`,
		"{parameters: {a: [1, 2]}}":     `{[{a [1 2]}] true []  map[]}`,
		"{table: spaced.txt}":           `{[{id  dose [1   10 2   20]}] false []  map[]}`,
		"{files: data/a.csv, count: 2}": `{[{file [data/a.csv]} {repeat [0 1]}] true [${file}]  map[]}`,
	} {
		spec, err := load(t, dir, "name: j\ncommand: e\nunits: "+units)
		if err != nil {
			t.Fatal(err)
		}
		table := spec.Table
		if got := fmt.Sprintf("{%v %v %v %v %v}", table.Columns, table.Product, table.Inputs, table.Stdin, table.Groups); got != want {
			t.Errorf("%s\n got %s\nwant %s", units, got, want)
		}
	}
}

func TestUnitMistakesGetAFittingHint(t *testing.T) {
	dir := unitsFolder(t)
	for yaml, want := range map[string]string{
		"e\nunits: {files: subjects/*}":                                              `matches only folders // for a unit per folder, write folders: "subjects/*"`,
		"e\nunits: {folders: reads/*}":                                               "matches only files // for a unit per file",
		"e\nunits: {folders: gone/*}":                                                "matches no folder",
		"e\nunits: {folders: 'data/**'}":                                             "write one * for each level",
		"e\nunits: {files: 'reads/{s}.bam'}":                                         `"reads/{s}.bam" matches no file // {s} stands for`,
		"e\nunits: {files: reads/{s}_R1.fq}":                                         "put text with {name} in quotes",
		"e\nunits: {files: 'reads/{s}_{s}.fq'}":                                      "must match the same text",
		"e\nunits: {files: ['reads/{s}_R1.fq', data]}":                               "use the same {names}",
		"e\nunits: {files: data, parameters: {file: x}}":                             "defines ${file} twice",
		"e\nunits: {files: data, parameters: {}}":                                    "units.parameters: gives no units",
		"e\nunits: {table: samples.csv, sheet: a}":                                   "the table is a text file",
		"e\nunits: {files: data, parameters: {a: {from: 1, to: 9999}}, count: 9999}": "more than 4000000 units",
		"e ${file.stem}\nunits: {files: data, count: 900000}":                        "3600000 units whose values take more than the limit of 16 MiB",
		"e ${file/_R1/_R2}\nunits: {files: reads}":                                   "name the common part",
		"e ${file%.fq}\nunits: {files: reads}":                                       "${file.name}, ${file.stem} and ${file.dir}",
		"e\ninputs: reads/${s}_R2.fq\nunits: {files: 'reads/{s}_R1.fq'}":             `"reads/c_R2.fq" does not exist // add the missing partner`,
		"e\ninputs: reads/{s}_R2.fq\nunits: {files: 'reads/{s}_R1.fq'}":              "for each unit's value, write ${s}",
		"e\ninputs: reads/${id}${r2}\nunits: {parameters: {id: z, r2: ''}}":          `"reads/z" does not exist`,
		"e\nstdin: reads/${r2}\nunits: {table: samples.csv}":                         "because ${r2} is empty",
		"e\ninputs: data/${a}\nunits: {parameters: {a: ['', .]}}":                    `gives "data" both as a path`,
		"e\ninputs: ${f}\nunits: {table: padded.csv}":                                "remove the spaces around the value of ${f}",
		"e\ninputs: ${g}\nunits: {table: padded.csv}":                                "leave the value empty",
		"sh -c ${file}\nunits: {files: '{odd}'}":                                     "would be shell syntax",
		"sh -c 'echo ${line}'\nunits: {lines: commands.txt}":                         `write "$GRID_PARAM_line" instead`,
		"sh -c 'cd x; ${line}'\nunits: {lines: commands.txt}":                        `write eval "$GRID_PARAM_line"`,
		"sh -c 'echo ${file.dir}'\nunits: {files: '{odd}'}":                          `add env: {PART: "${file.dir}"}`,
	} {
		if got := problemsOf(t, dir, "name: j\ncommand: "+yaml); !strings.Contains(got, want) || strings.Contains(got, "\n") {
			t.Errorf("%s\n got %s\nwant %s", yaml, got, want)
		}
	}
}

func TestUnitNotes(t *testing.T) {
	dir := unitsFolder(t)
	for yaml, want := range map[string][]string{
		"e ${f}\nunits: {parameters: {f: data/*.csv}}":                     {`write files: "data/*.csv"`},
		"e ${f}\nunits: {parameters: {f: 'a*b', g: [0.5, x], h: '12:30'}}": nil,
		"e\nunits: {parameters: {k: '1,2,3', n: 1..5, r: [0,5, 1,5]}}":     {`"1,2,3" is one value`, `"1..5" is one value`, `"5" is there more than once`},
		"e ${rate}\nunits: {table: rates.csv}":                             {`rates.csv: ${rate} has "0,25"`},
		"e ${remark}\nunits: {table: rates.csv}":                           {`"#N/A", a spreadsheet's error`, "empty in data row 2"},
		"e ${f}\ninputs: in.txt\nunits: {table: padded.csv}":               {"spaces around a cell"},
		"e\nunits: {table: spaced.txt}":                                    {"is read as one column"},
		"e\nunits: {lines: samples.csv, count: 1}":                         nil,
		"e\nunits: {lines: rates.csv}":                                     {"if it is a header, write table:"},
		"e ${r2}\ninputs: reads/${r2}\nunits: {table: samples.csv}":        {"sends no file where ${r2} is empty, as in unit 1; the command gets an empty argument"},
		"e\nunits: {files: data/*/}":                                       {"its folders are left out", "skips data/.hidden.csv", "skips data/deep"},
		"e\nunits: {folders: subjects/*}":                                  {"subjects/old holds results"},
		"e\nunits: {files: 'reads/{a}_{b}.fq'}":                            {`reads/b_x_R1.fq fits the pattern in several ways; ${a} is "b_x"`},
		"e {s}.bam\nunits: {files: 'reads/{s}_R1.fq'}":                     {"{s} is passed as it is written"},
		"sh -c ${line}\nunits: {lines: script.txt}":                        {"if it is a comment", `"cd data" runs as a unit of its own`},
		"${line}\nunits: {lines: commands.txt}":                            {"write command: sh -c ${line}"},
		"sh -c '\"$GRID_PARAM_line\"'\nunits: {lines: commands.txt}":       {"write command: sh -c ${line}"},
		"sh -c 'e $GRID_PARAM_file_stem'\nunits: {files: data}":            {"GRID_PARAM_file_stem is set only if", "skips data/.hidden.csv"},
	} {
		spec, err := load(t, dir, "name: j\ncommand: "+yaml)
		if err != nil {
			t.Errorf("%s\n%v", yaml, err)
		} else if !slices.EqualFunc(spec.Notes, want, strings.Contains) {
			t.Errorf("%s\n got %q\nwant %q", yaml, spec.Notes, want)
		}
	}
}

// FuzzUnits checks that agents can resolve the units of every job that loads.
func FuzzUnits(f *testing.F) {
	for _, yaml := range slices.Sorted(maps.Keys(unitSourceCases)) {
		f.Add(yaml)
	}
	dir := unitsFolder(f)
	f.Fuzz(func(t *testing.T, yaml string) {
		spec, err := jobfiletest.Read("name: j\ncommand: "+yaml, dir)
		if err != nil {
			checkProblems(t, err)
			return
		}
		describeUnits(t, spec)
	})
}
