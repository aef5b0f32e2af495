package parallel

import (
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
)

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// inDrawnProject writes a script with some of the statements that decide what goes with a job, beside some of the files that they name.
func inDrawnProject(t *testing.T, random *rand.Rand) {
	t.Chdir(t.TempDir())
	var script []string
	for range random.IntN(4) {
		script = append(script, pick(random, "python3 fit.py $1", ". conf/site.sh", "echo >res/a/$1", "cd res/$1", "mkdir -p out", "mkdir $1",
			"exported", "cat rates.csv", "echo $FACTOR >'my plots'/x", "echo $GRID_UNIT"))
	}
	tree := fstest.MapFS{
		"run.sh": {Data: []byte(strings.Join(script, "\n"))}, "fit.py": {Data: []byte("import helper\nopen('figures/a')")},
		"data/a.csv": {}, "data/b c.csv": {}, "rates.csv": {},
	}
	for name, text := range map[string]string{"conf/site.sh": "PASSWORD=x", "requirements.txt": "numpy"} {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	for _, name := range strings.Split("helper.py|requirements.txt|data/a.csvt|res/a/old|res/b/.keep|out/.keep|out/2020/x|figures/a|my plots/x|"+
		"__pycache__/x|fit-results/job.json|fit-results/units/0", "|") {
		if random.IntN(2) == 0 {
			delete(tree, name)
		} else if tree[name] == nil {
			tree[name] = &fstest.MapFile{}
		}
	}
	must(t, os.CopyFS(".", tree))
}

// decisions lists a draft's contents without their reasons. A job.yaml words those differently, and names what a line implies.
func decisions(d *draft.Draft) (lines []string) {
	contents := d.Contents(nil)
	for _, f := range contents.Files {
		lines = append(lines, fmt.Sprint("file true: ", f.Path, f.Bytes, f.Concern))
	}
	for _, name := range contents.Folders {
		lines = append(lines, "folder true: "+name)
	}
	for _, name := range contents.Variables {
		lines = append(lines, "variable true: "+name)
	}
	for _, m := range slices.Concat(d.Missing()) {
		lines = append(lines, fmt.Sprint(m.Kind, " false: ", m.Name, m.MayBeOutput, m.CoversPassword))
	}
	return lines
}

func TestSavedJobGivesTheSameDraft(t *testing.T) {
	t.Setenv(calls.FunctionVariable("exported"), "() { wc rates.csv \"${1}\"\n}")
	t.Setenv("FACTOR", "${3}: \"x\"")
	kinds := map[string]bool{}
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			inDrawnProject(t, random)
			args := slices.Concat(
				[]string{pick(random, "sh run.sh", "bash run.sh {} >out/2020/{/.}", "python3 fit.py {} {#}", "exported", "ls res {}", "cat data/*.csv {}")},
				pick(random, []string{":::", "data/a.csv", "data/b c.csv"}, []string{":::", "a", "b", "null", "#", "0x10"},
					[]string{":::", "1", "2", ":::+", "x: y", "é"}, []string{":::", "data", ":::", "", "\t"}))
			j, err := Translate(args, nil, Options{
				Reuse: random.IntN(2) == 0, Inputs: pick(random, nil, []string{"conf"}, []string{"*.csv"}), Env: pick(random, nil, []string{"FACTOR"}),
				Group: pick(random, "", "hr"), Tries: pick[uint](random, 0, 1, 3), Cores: pick[uint](random, 0, 2), Halt: pick(random, "", "never"),
			})
			must(t, err)
			typed, _ := draftOf(t, j)
			saved := draftOfYAML(t, yamlOf(t, j))
			if got, want := decisions(saved), decisions(typed); !slices.Equal(got, want) {
				t.Errorf("%q has the entries\n%+v\nand its job.yaml\n%+v", args, want, got)
			}
			typedPackages, _ := typed.Spec.Packages()
			savedPackages, _ := saved.Spec.Packages()
			if !reflect.DeepEqual([]any{typed.Spec.Job, typed.Spec.Table, typedPackages}, []any{saved.Spec.Job, saved.Spec.Table, savedPackages}) {
				t.Errorf("%q is\n%+v\nand its job.yaml\n%+v", args, typed.Spec.Job, saved.Spec.Job)
			}
			for _, line := range decisions(typed) {
				kind, _, _ := strings.Cut(line, ":")
				kinds[kind] = true
			}
		})
	}
	for _, kind := range []unsent.Kind{unsent.File, unsent.Variable} {
		if !kinds[fmt.Sprint(kind, " true")] || !kinds[fmt.Sprint(kind, " false")] || !kinds["folder true"] {
			t.Errorf("the drawn jobs have only these entries: %v", kinds)
		}
	}
}

func TestEveryFolderOfTheCommandExistsOrIsNamed(t *testing.T) {
	for count, wantsWarning := range map[int]bool{300: false, 1000: true} {
		t.Chdir(t.TempDir())
		row := "echo >samples/{}/out ::: "
		for i := range count {
			must(t, os.CopyFS(fmt.Sprint("samples/", i), fstest.MapFS{"old": {}}))
			row += fmt.Sprint(i, " ")
		}
		d, warnings := draftOf(t, translateRow(t, row, Options{}))
		hasAll := slices.Contains(d.Spec.Job.Folders, "samples/99") && len(d.Spec.Job.Folders) >= count
		if hasAll == wantsWarning || strings.Contains(strings.Join(warnings, ""), "may take 8 KiB") != wantsWarning {
			t.Errorf("%d samples give %d folders, and the warnings %q", count, len(d.Spec.Job.Folders), warnings)
		}
	}
}
