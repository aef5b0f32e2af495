package jobfile_test

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/upload"
)

const reusingJob = "name: j\nplatforms: [linux-64]\nreuse: true\ncommand: python fit.py ${file}\nunits: {files: '*.csv'}\n"

// buildReusing builds a small project in which changes replace or add files.
func buildReusing(t *testing.T, changes map[string]string) (*upload.Build, *plan.Plan) {
	t.Helper()
	files := map[string]string{"job.yaml": reusingJob, "fit.py": "import helper", "helper.py": "", "b.csv": "b", "c.csv": "c", "d.csv": "d"}
	maps.Copy(files, changes)
	dir := t.TempDir()
	for name, text := range files {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	spec, err := jobfile.Finished(jobfile.ReadFile(filepath.Join(dir, "job.yaml")))
	check(t, err)
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	check(t, err)
	p, err := plan.Open(build.Manifest, build.ReadBlob)
	check(t, err)
	return build, p
}

func allUnits(t *testing.T, p *plan.Plan) (units []*plan.Unit) {
	t.Helper()
	for n := range p.Manifest.Units {
		u, err := p.Unit(n)
		check(t, err)
		units = append(units, u)
	}
	return units
}

func TestWhichUnitsAChangeAffects(t *testing.T) {
	type files = map[string]string
	edit := func(old, replacement string) files {
		return files{"job.yaml": strings.Replace(reusingJob, old, replacement, 1)}
	}
	adding := func(line string) files { return files{"job.yaml": reusingJob + line} }
	counted := func(n string) files {
		return edit("python fit.py ${file}\nunits: {files: '*.csv'}", "python fit.py\nunits: {count: "+n+"}")
	}
	numbered := files{"fit.py": "os.environ['GRID_UNIT']"}
	numberedByAwk := files{"job.yaml": reusingJob + "inputs: u.awk", "u.awk": `ENVIRON["GRID_UNIT"]`}
	for name, c := range map[string]struct {
		before, after files
		changed       int
	}{
		"name and limits":       {nil, edit("name: j", "name: other\nmemory: 2GiB\ntimeout: 1h\nretries: 0"), 0},
		"an unrelated file":     {nil, files{"notes.txt": "x"}, 0},
		"one file":              {nil, files{"c.csv": "edited"}, 1},
		"a new first file":      {nil, files{"a.csv": "b"}, 1},
		"more counted units":    {counted("3"), counted("5"), 2},
		"a used unit number":    {numbered, files{"fit.py": numbered["fit.py"], "bb.csv": ""}, 3},
		"the script":            {nil, files{"fit.py": "import helper "}, 3},
		"an imported module":    {nil, files{"helper.py": "x = 1"}, 3},
		"an argument":           {nil, edit("${file}", "${file} -v"), 3},
		"a variable":            {nil, adding("env: {A: b}"), 3},
		"the cores":             {nil, adding("cores: 2"), 3},
		"a folder":              {nil, adding("folders: [figures]"), 3},
		"a number in any input": {numberedByAwk, files{"job.yaml": numberedByAwk["job.yaml"], "u.awk": numberedByAwk["u.awk"], "bb.csv": ""}, 3},
		"the seed":              {nil, adding("seed: 1"), 3},
		"the outputs":           {nil, adding("outputs: [a.txt]"), 3},
		"the exit codes":        {nil, adding("success_codes: [0, 1]"), 3},
		"the standard input":    {nil, adding("stdin: ${file}"), 3},
		"a shared input file":   {files{"job.yaml": reusingJob + "inputs: m", "m": "1"}, files{"job.yaml": reusingJob + "inputs: m", "m": "2"}, 3},
	} {
		_, before := buildReusing(t, c.before)
		_, after := buildReusing(t, c.after)
		old, changed := allUnits(t, before), 0
		for _, u := range allUnits(t, after) {
			if i := slices.IndexFunc(old, func(o *plan.Unit) bool { return o.Key == u.Key }); i < 0 {
				changed++
			} else if !reflect.DeepEqual(old[i], u) {
				t.Errorf("%s: equal keys for %+v and %+v", name, old[i], u)
			}
		}
		if changed != c.changed {
			t.Errorf("%s changes %d units, expected %d", name, changed, c.changed)
		}
	}
}

func TestSubsetAndItsRetryKeepTheirUnits(t *testing.T) {
	build, whole := buildReusing(t, nil)
	all := allUnits(t, whole)
	subset, err := build.Subset([]uint64{0, 2}, map[string]bool{"b.csv": true, "d.csv": true})
	check(t, err)
	decoded, err := manifest.Decode(subset.Payload)
	check(t, err)
	if !slices.Contains(decoded.Features, "reuse") || !slices.Contains(decoded.Features, "subset") {
		t.Errorf("older agents would run a job with the features %v", decoded.Features)
	}
	for m, want := range map[*manifest.Manifest][]*plan.Unit{decoded: {all[0], all[2]}, decoded.RerunOf(subset.ID(), []uint64{1}): {all[2]}} {
		p, err := plan.Open(m, subset.ReadBlob)
		check(t, err)
		if got := allUnits(t, p); !reflect.DeepEqual(got, want) || p.Identity != whole.Identity || p.Values(m.Units - 1)[0] != "d.csv" {
			t.Errorf("got %+v, expected %+v", got, want)
		}
	}
	decoded.Units = 3
	if _, err := plan.Open(decoded, subset.ReadBlob); jobs.KindOf(err) != jobs.Invalid {
		t.Errorf("more units than the subset has: %v", err)
	}
}

// Agents of different versions must give a unit the same seed, and saved results must stay usable after an upgrade.
func TestKeysNeverChange(t *testing.T) {
	_, p := buildReusing(t, nil)
	u := allUnits(t, p)[1]
	want := []manifest.EnvVar{{Name: "GRID_PARAM_file", Value: "c.csv"}, {Name: "GRID_SEED", Value: "1917646733"}}
	if u.Key.String() != "05f16cf8f24cf78da3a23add8157f33be277d08f12504644e94fd22e9d46f638" || u.Seed != u.Key || !slices.Equal(u.Env, want) {
		t.Errorf("key %s, variables %v", u.Key, u.Env)
	}
}

func TestSubsetHasNothingOfOtherUnits(t *testing.T) {
	for _, keys := range []string{
		"units: {files: '*.tsv'}",
		"units: {files: '*.tsv'}\ninputs: ['${file.stem}.*']\nstdin: ${file}",
		"units: {parameters: {who: [hidden, open], size: [1, 2]}}\ninputs: ['${who}.*']",
		"units: {table: [[who, pay], [hidden, hidden-pay], [open, 1]]}\nargs: ['${unit}']",
	} {
		build, whole := buildReusing(t, map[string]string{
			"job.yaml": "name: j\nreuse: true\ncommand: env\n" + keys, "hidden.tsv": "hidden", "hidden.notes": "", "open.tsv": "",
		})
		last := whole.Manifest.Units - 1
		subset, err := build.Subset([]uint64{last}, map[string]bool{"open.tsv": true})
		check(t, err)
		uploaded := slices.Clone(subset.Payload)
		for _, f := range subset.Files {
			data, err := subset.ReadBlob(f.Blob)
			check(t, err)
			uploaded = append(uploaded, data...)
		}
		if strings.Contains(string(uploaded), "hidden") {
			t.Errorf("%q uploads %q", keys, uploaded)
		}
		p, err := plan.Open(subset.Manifest, subset.ReadBlob)
		check(t, err)
		if got, want := allUnits(t, p)[0], allUnits(t, whole)[last]; !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, expected %+v", keys, got, want)
		}
	}
}
