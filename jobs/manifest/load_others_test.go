package manifest_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs/manifest"
)

func TestOtherFiles(t *testing.T) {
	dir := folder(t, map[string]string{
		"run.py": "subprocess.run(['python', 'step.py'])\n  # See 'setup.py'\n'''\nor setup.py\n'''", "setup.py": "",
		"step.py": "import helper, withheld", "helper.py": "os.environ['GRID_UNIT']", "withheld.py": "",
	})
	const job = "name: j\ncommand: python run.py\nreuse: true\nunits: {parameters: {a: [1, 2]}}\nsend_folder: true"
	options := manifest.Options{OtherFiles: func(_ *manifest.Spec, setting *bool, _ []string) (manifest.Others, error) {
		if setting == nil || !*setting {
			return manifest.Others{}, errors.ErrUnsupported
		}
		return manifest.Others{Files: []string{"helper.py", "setup.py", "step.py"}, Folders: []string{"a", "a/b", "a/b/c"}}, nil
	}}
	spec, err := options.Read(strings.NewReader(job), "job.yaml", dir)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Join(spec.Inputs, " ") != "helper.py run.py setup.py step.py" || strings.Join(spec.Scripts, " ") != "helper.py run.py step.py" {
		t.Errorf("the inputs are %q, and the scripts %q", spec.Inputs, spec.Scripts)
	}
	if !slices.Equal(spec.Job.Folders, []string{"a/b/c"}) || len(spec.Job.Env) != 1 {
		t.Errorf("the folders are %q, and the variables %q", spec.Job.Folders, spec.Job.Env)
	}
	if _, err := options.Read(strings.NewReader(strings.Replace(job, "send_folder: true", "", 1)), "job.yaml", dir); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("the function's error became %v", err)
	}
	for value, want := range map[string]string{"true": "is not supported by this program", "maybe": "send_folder"} {
		if got := problemsOf(t, dir, strings.Replace(job, "folder: true", "folder: "+value, 1)); !strings.Contains(got, want) {
			t.Errorf("%s: %s", value, got)
		}
	}
}
