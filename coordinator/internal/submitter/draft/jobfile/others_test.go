package jobfile_test

import (
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/jobs/testenv"
)

func TestOtherFiles(t *testing.T) {
	dir := folder(t, map[string]string{
		"run.py": "subprocess.run(['python', 'step.py'])\n  # See 'setup.py'\n'''\nor setup.py\n'''", "setup.py": "",
		"step.py": "import helper, withheld", "helper.py": "os.environ['GRID_UNIT']", "withheld.py": "",
	})
	const job = "name: j\ncommand: python run.py\nreuse: true\nunits: {parameters: {a: [1, 2]}}\nsend_folder: true"
	loader := testenv.Must(testenv.Must(jobfile.Read(strings.NewReader(job), "job.yaml", dir)).Load(jobfile.Options{}))
	defer loader.Close()
	if setting := loader.Spec().SendFolder; setting == nil || !*setting {
		t.Errorf("send_folder is %v", setting)
	}
	spec, err := loader.Finish(offer.Choice{Files: []string{"helper.py", "setup.py", "step.py"}, Folders: []string{"a", "a/b", "a/b/c"}})
	if err != nil {
		t.Fatal(err)
	}
	if strings.Join(spec.Inputs, " ") != "helper.py run.py setup.py step.py" || strings.Join(spec.Scripts, " ") != "helper.py run.py step.py" {
		t.Errorf("the inputs are %q, and the scripts %q", spec.Inputs, spec.Scripts)
	}
	if !slices.Equal(spec.Job.Folders, []string{"a/b/c"}) || len(spec.Job.Env) != 1 {
		t.Errorf("the folders are %q, and the variables %q", spec.Job.Folders, spec.Job.Env)
	}
	if got := problemsOf(t, dir, strings.Replace(job, "folder: true", "folder: maybe", 1)); !strings.Contains(got, "send_folder") {
		t.Error(got)
	}
}
