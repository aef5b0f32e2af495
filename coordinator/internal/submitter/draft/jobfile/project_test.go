package jobfile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// loadProject reads a job in a small project, whose script fit.py has the given text.
func loadProject(t *testing.T, script, keys string) (*Spec, error) {
	t.Helper()
	dir, empty := t.TempDir(), &fstest.MapFile{Mode: os.ModeDir}
	err := os.CopyFS(dir, fstest.MapFS{
		"fit.py": {Data: []byte(script)}, "helpers.py": {}, "figures": empty, "logs/.gitkeep": {}, "out/tables": empty, "out0/plots": empty,
		"data/a.csv": {}, "data/B.TXT": {}, "data/.secret": {}, "data/.DS_Store": {}, "data/2020/c.tsv": {}, "more/b.csv": {},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("../more", filepath.Join(dir, "data", "link")); err != nil {
		t.Skip("no symbolic links here:", err)
	}
	return Finished(Read(strings.NewReader("name: a\nunits: 1\ncommand: python fit.py\n"+keys), "job.yaml", dir))
}

func TestProjectFoldersImportsAndFeatures(t *testing.T) {
	for name, c := range map[string]struct{ script, keys, folders, imports, features string }{
		"beside empty folders":   {folders: "figures logs"},
		"the script uses one":    {script: "save('figures/a.png')", folders: "figures logs"},
		"the script creates one": {script: "os.mkdir('figures'); save('logs/a')", folders: "logs"},
		"mkdir in a comment":     {script: "# run mkdir logs first", folders: "figures logs"},
		"mkdir after a # string": {script: "print(' #'); os.mkdir('./logs/')", folders: "figures"},
		"mkdir of other names":   {script: "system('mkdir blogs logs2 logs/a')", folders: "figures logs"},
		"a deeper one":           {script: "save('out/tables/a')", folders: "figures logs out/tables"},
		"an input":               {keys: "inputs: out", folders: "figures logs out/tables"},
		"an input of a unit":     {keys: "inputs: 'out${unit}'", folders: "figures logs out0/plots", features: "roles"},
		"named":                  {keys: "folders: [more, new/a]", folders: "figures logs more new/a"},
		"an import":              {script: "import helpers", folders: "figures logs", imports: "helpers.py", features: "imports"},
		"an import in inputs":    {script: "import helpers", keys: "inputs: helpers.py", folders: "figures logs"},
		"outputs that are files": {keys: `outputs: [a.csv, "run*"]`, folders: "figures logs", features: "outputs"},
		"required outputs":       {keys: "required_outputs: a.csv", folders: "figures logs", features: "required-outputs"},
	} {
		spec, err := loadProject(t, c.script, c.keys)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		build, err := spec.Build(jobs.KeyID{1}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		m, err := manifest.Decode(build.Payload)
		if err != nil || m.Supported() != nil {
			t.Fatal(err, m.Supported())
		}
		got := []string{strings.Join(m.Folders, " "), strings.Join(spec.Imports, " "), strings.Join(m.Features, " ")}
		if !slices.Equal(got, []string{c.folders, c.imports, c.features}) {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestSkippedInputsAreNoted(t *testing.T) {
	for inputs, want := range map[string][]string{
		"data":                               {"skips data/link; ** does not follow links", "skips data/.secret; a name that starts with a dot"},
		"[data, data/link, data/.secret]":    nil,
		"[data/*, data/.secret]":             {"skips data/2020 and 1 more; * matches only files"},
		"[data/*.csv, data/**/*.tsv, more/]": {"skips data/link"},
	} {
		spec, err := loadProject(t, "", "inputs: "+inputs)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.EqualFunc(spec.Notes, want, strings.Contains) {
			t.Errorf("%s: the notes are %q", inputs, spec.Notes)
		}
	}
}

func TestLinkBesideOnlyEmptyFoldersIsNoted(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{"d0/out": {Mode: os.ModeDir}, "shared/a": {}}); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("../shared", filepath.Join(dir, "d0", "data")); err != nil {
		t.Skip("no symbolic links here:", err)
	}
	for _, entry := range []string{"d0", "'d${unit}'"} {
		spec, err := Finished(Read(strings.NewReader("name: a\nunits: 1\ncommand: ls\ninputs: "+entry), "job.yaml", dir))
		if err != nil || !strings.Contains(strings.Join(spec.Notes, ""), "skips d0/data") {
			t.Errorf("%s: %+v, %v", entry, spec, err)
		}
	}
}

func TestHintFitsWhyNothingMatches(t *testing.T) {
	for pattern, want := range map[string]string{
		"data/*.tsv":       "data/2020/c.tsv is in another folder",
		"data/2*":          "data/2020 is a folder",
		"data/*.txt":       "data/B.TXT differs in upper and lower case",
		"data/*.png":       "the folder has, for example, data/B.TXT",
		"data/*.{csv,tsv}": "{a,b} is not expanded",
		"data/{a,b}.csv":   "{a,b} is not expanded",
		"data/**/b.csv":    "data/link is a link to a folder",
		"data/*secret":     "data/.secret starts with a dot",
		"figures/*.png":    "figures is an empty folder",
		"dta/*.csv":        "dta does not exist",
	} {
		_, err := loadProject(t, "", `inputs: "`+pattern+`"`)
		if problems, ok := err.(manifest.Problems); !ok || !strings.HasPrefix(problems[0].Hint, want) { //nolint:errorlint // Read returns them as they are.
			t.Errorf("%s: %v", pattern, err)
		}
	}
}

func TestUsersFolderOfParallelResultsIsSent(t *testing.T) {
	const file = "data/parallel-results-backup/a.csv"
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{file: {}}); err != nil {
		t.Fatal(err)
	}
	spec, err := Finished(Read(strings.NewReader("name: a\nunits: 1\ncommand: wc\ninputs: data"), "job.yaml", dir))
	if err != nil {
		t.Fatal(err)
	}
	if strings.Join(spec.Inputs, " ") != file {
		t.Errorf("got the files %q", spec.Inputs)
	}
}

func TestFoldersOfRunningCommandsAreLeftOut(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"a.csv": {}, folders.TemporaryResultsPrefix + "abc/.gridctl.lock": {}, folders.TemporaryResultsPrefix + "abc-input/stdin": {},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, inputs := range []string{"a.csv", "'**'", "."} {
		spec, err := Finished(Read(strings.NewReader("name: a\nunits: 1\ncommand: wc\ninputs: "+inputs), "job.yaml", dir))
		if err != nil {
			t.Fatal(err)
		}
		if len(spec.Job.Folders) > 0 || strings.Join(spec.Inputs, " ") != "a.csv" {
			t.Errorf("inputs %s: got the folders %q and the files %q", inputs, spec.Job.Folders, spec.Inputs)
		}
	}
}

func TestFeaturesOfStoredJobsStaySupportedAndKeepTheSeeds(t *testing.T) {
	spec, err := loadProject(t, "", "")
	require(t, err)
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	require(t, err)
	m := build.Manifest
	want, err := m.Identity()
	require(t, err)
	m.Features = []string{"folders", "output-folders", "redirect"}
	require(t, m.Supported())
	if got, err := m.Identity(); err != nil || got != want {
		t.Errorf("the identity is %s, %v; expected %s", got, err, want)
	}
}
