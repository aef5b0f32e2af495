package jobfile

import (
	"bytes"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/jobs/manifest"
)

func TestDefinitionEqualsItsYAML(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{"a.csv": {Data: []byte("h\n1\n2\n")}, "out/x": {}, "pkg/a.py": {}, "pkg/__pycache__/a.pyc": {}}); err != nil {
		t.Fatal(err)
	}
	for _, units := range []UnitDefinition{
		{First: 1, Parameters: []manifest.Column{{Name: "arg", Values: []string{"", "null", "a: b", "\"\n"}}}},
		{Table: [][]string{{"a", "b"}, {"1", "*"}}},
		{Split: "a.csv", Header: "1", Records: 1},
	} {
		d := &Definition{
			Name: "j", Command: []string{"cat"}, Env: []manifest.EnvVar{{Name: "A%%", Value: ""}}, Inputs: []string{"pkg"},
			Packages: PackageList{Specs: []string{"numpy>=1,<3"}}, Cores: 2, Reuse: true, Retries: "0", MaxFailures: "unlimited", Units: units,
		}
		text, textErr := d.YAML()
		read, readErr := Finished(Read(bytes.NewReader(text), "job.yaml", dir))
		defined, err := Finished(d.Document("the command", dir), nil)
		if textErr != nil || readErr != nil || err != nil {
			t.Fatal(textErr, readErr, err)
		}
		if !reflect.DeepEqual([]any{defined.Job, defined.Table}, []any{read.Job, read.Table}) {
			t.Errorf("got %+v, and from\n%s%+v", defined.Job, text, read.Job)
		}
		if got := strings.Join(defined.Inputs, " "); got != "pkg/a.py" {
			t.Errorf("the files and folders are %s", got)
		}
	}
}

func TestProblemsOfADefinitionHaveNoLine(t *testing.T) {
	d := &Definition{Name: "j", Command: []string{"cat"}, Inputs: []string{"absent"}, Units: UnitDefinition{Table: [][]string{{"a"}, {"1"}}}}
	if _, err := Finished(d.Document("the command", t.TempDir()), nil); err == nil || !strings.HasPrefix(err.Error(), `the command: inputs[0]: "absent" does not exist`) {
		t.Error(err)
	}
	for _, d.Command = range [][]string{{strings.Repeat("x", maxFile)}, make([]string, 30_000)} {
		if _, err := d.YAML(); err == nil {
			t.Errorf("%d words give a job.yaml that cannot be read", len(d.Command))
		}
	}
}
