package draft

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

// checked prepares a job in the current folder, from some keys beside name.
func checked(t *testing.T, keys string) *Draft {
	t.Helper()
	if err := os.WriteFile("job.yaml", []byte("name: j\n"+keys), 0o600); err != nil {
		t.Fatal(err)
	}
	d := prepared(t, Source{Path: "job.yaml"})
	d.applyDefaults()
	return d
}

func planOf(t *testing.T, d *Draft) *plan.Plan {
	t.Helper()
	build, err := d.Spec.Build(jobs.KeyID{1}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.Open(build.Manifest, build.ReadBlob)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestOtherFilesChangeTheSeedsOnlyWithReuse(t *testing.T) {
	inFolderWith(t, map[string]string{"run.sh": "true", "a.ini": "", "lib/deep/b": ""})
	for keys, changes := range map[string]bool{
		"command: sh run.sh\n": false, "command: 'true'\n": false, "command: sh run.sh\nreuse: true\n": true,
	} {
		without, with := checked(t, keys+"units: 2"), checked(t, keys+"units: 2\nsend_folder: true")
		if got := planOf(t, without).Identity != planOf(t, with).Identity; got != changes || !slices.Contains(with.Spec.Inputs, "lib/deep/b") {
			t.Errorf("%q: the seeds change: %t; the inputs are %q", keys, got, with.Spec.Inputs)
		}
	}
}

func TestEveryUnitGetsTheFilesOfTheOthers(t *testing.T) {
	const job = "command: sh run.sh ${file}\nunits: {files: data/*}\n"
	inFolderWith(t, map[string]string{"run.sh": "true", "data/1": "1", "data/2": "2"})
	alone := planOf(t, checked(t, job+"send_folder: false"))
	for keys, want := range map[string]string{
		"send_folder: true":  "data/1 data/2 run.sh |",
		"":                   "data/1 data/2 run.sh |", // There is nothing else to decide about.
		"send_folder: false": "run.sh | data/2",

		"send_folder: true\nreuse: true":           "run.sh | data/2",
		"send_folder: true\nrestart_files: data/*": "run.sh | data/2",
	} {
		p, got := planOf(t, checked(t, job+keys)), []string{}
		unit, err := p.Unit(1)
		for _, in := range slices.Concat(p.Shared(), []manifest.Input{{Path: "|"}}, unit.Inputs) {
			got = append(got, in.Path)
		}
		if err != nil || strings.Join(got, " ") != want || !p.Manifest.Reuses() && p.Identity != alone.Identity {
			t.Errorf("%q: got %q, %v, and the same seeds: %t", keys, got, err, p.Identity == alone.Identity)
		}
		if isSkipped := slices.Contains(p.Manifest.Features, "shared-unit-files"); isSkipped != (len(unit.Inputs) == 0) {
			t.Errorf("%q: earlier agents skip the job: %t", keys, isSkipped)
		}
	}
}

func TestOtherFilesOfAJob(t *testing.T) {
	inFolderWith(t, map[string]string{
		"run.sh": "true", "job.lock": "", "a.ini": "", "units.txt": "1\n", "data/1.shp": "", "data/1.dbf": "", "data/2.shp": "", "out.png": "", "state": "",
	})
	const all = "a.ini data/1.dbf data/1.shp data/2.shp out.png run.sh state units.txt"
	for keys, want := range map[string]string{
		"units: 1":                               all,
		"units: {lines: units.txt}":              all,
		"units: {lines: units.txt}\nreuse: true": strings.TrimSuffix(all, " units.txt"),
		"units: {files: data/*.shp}":             "a.ini out.png run.sh state units.txt",

		"units: 1\nrequired_outputs: '*.png'\nrestart_files: state": "a.ini data/1.dbf data/1.shp data/2.shp run.sh units.txt",
	} {
		if got := strings.Join(checked(t, "command: sh run.sh\nsend_folder: true\n"+keys).Spec.Inputs, " "); got != want {
			t.Errorf("%q: all units get %s", keys, got)
		}
	}
}

func TestTheCombineStepKeepsItsNames(t *testing.T) {
	inFolderWith(t, map[string]string{"run.sh": "true", "units.json": "", "units/a": "", "units.txt": ""})
	if got := checked(t, "command: sh run.sh\nsend_folder: true\nunits: 1\ncombine: sh run.sh").Spec.Inputs; !slices.Equal(got, []string{"run.sh", "units.txt"}) {
		t.Errorf("all units get %q", got)
	}
}

func TestAScriptKeepsItsAnswerWhenItCallsAnother(t *testing.T) {
	inFolderWith(t, map[string]string{"run.sh": ". ./lib.sh; python a.py", "lib.sh": "", "a.py": ""})
	if got := ownCodeOf(checked(t, "command: sh run.sh\nunits: 1").Spec); got != "run.sh" {
		t.Errorf("got %q", got)
	}
}

func TestOnlyOwnCodeGetsAQuestion(t *testing.T) {
	inFolderWith(t, map[string]string{"run.sh": "true", "tool.py": "", "a.txt": "", "sum.awk": ""})
	seen := map[string]string{}
	for command, want := range map[string]bool{
		"sh run.sh": true, "timeout 1h python tool.py": true, "python -m tool": true, "python -c 'print(1)'": true, "python -c 'print(2)'": true,
		"awk -F, -v a=1 -f sum.awk a.txt": true, "sh -c 'sort a.txt | gawk -fother.awk'": true, "make -B all": true, "python -m pytest": true,
		`sh -c 'cat "$(dirname a.txt)/rate" 2>/dev/null'`: true, `sh -c 'd=.; [ -f $d/rate ]'`: true, "sh -c 'cc m.c -o m && ./m'": true,
		"sh -c 'sort a.txt 2>/dev/null'": false, `awk 'BEGIN { getline x < name }'`: true, "sh -c 'echo $(date)'": false,
		"awk -F f '{print}' a.txt": false, "sort a.txt": false, "sh -c 'sort a.txt | wc'": false, "python -m json.tool": false,
	} {
		script := ownCodeOf(checked(t, "units: 1\ncommand: "+command).Spec)
		if (script != "") != want || want && seen[script] != "" {
			t.Errorf("%s: %q, as for %q", command, script, seen[script])
		}
		seen[script] = command
	}
}
