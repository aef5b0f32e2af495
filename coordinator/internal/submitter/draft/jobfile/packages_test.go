package jobfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/manifest"
)

// loadEnvironmentJob loads a job in the folder job, with the given further keys and the given files, as name and content in turn.
func loadEnvironmentJob(t *testing.T, keys string, files ...string) (*Spec, error) {
	t.Chdir(t.TempDir())
	files = append(files, "job/job.yaml", "name: a\ncommand: python -V\nunits: 1\n"+keys)
	for i := 0; i < len(files); i += 2 {
		os.MkdirAll(filepath.Dir(files[i]), 0o755)
		os.WriteFile(files[i], []byte(files[i+1]), 0o644)
	}
	return Finished(ReadFile(filepath.Join("job", "job.yaml")))
}

func TestRequirementsIncludeFilesOfTheJob(t *testing.T) {
	spec, err := loadEnvironmentJob(t, "environment: req/all.txt", "job/req/all.txt", "-r ../base.txt", "job/base.txt", "\nnumpy --hash=sha256:00")
	if err != nil {
		t.Fatal(err)
	}
	if at := spec.environment.places["numpy"]; at.File != filepath.Join("job", "base.txt") || at.Line != 2 {
		t.Errorf("numpy is at %+v", at)
	}
	if !strings.Contains(fmt.Sprint(spec.Notes), "--hash is ignored") {
		t.Errorf("the notes are %q", spec.Notes)
	}
	_, err = loadEnvironmentJob(t, "environment: r.txt", "job/r.txt", "-r ../outside.txt", "outside.txt", "numpy")
	if !strings.Contains(fmt.Sprint(err), "r.txt:1:1: ../outside.txt leaves the job's folder") {
		t.Errorf("got %v", err)
	}
}

func TestWarningAboutLoginAmongInputs(t *testing.T) {
	for keys, want := range map[string]bool{"": false, "inputs: [e.yml]": true} {
		spec, err := loadEnvironmentJob(t, "environment: e.yml\n"+keys, "job/e.yml", "channels: [https://u:secret@host/main]\ndependencies: [a]")
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(fmt.Sprint(spec.Notices), "e.yml holds a login") != want {
			t.Errorf("%q: the notices are %q", keys, spec.Notices)
		}
	}
}

func TestPrivatePackagesReachTheManifestAndKeepTheSeeds(t *testing.T) {
	identities := map[jobs.Digest]bool{}
	for _, private := range []bool{false, true} {
		spec, err := loadEnvironmentJob(t, "packages: [tool]")
		if err != nil {
			t.Fatal(err)
		}
		tool := environment.Package{Name: "tool-1-0.conda", Blob: jobs.Blob{Digest: jobs.Digest{1}, Size: 1}}
		spec.environment.sets = []environment.Set{{Platform: "linux-64", Packages: []environment.Package{tool}, Private: private}}
		build, err := spec.Build(jobs.KeyID{1}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		m, err := manifest.Decode(build.Payload)
		if err != nil || m.PrivatePackages != private {
			t.Fatalf("private %v: got %+v, %v", private, m, err)
		}
		identity, err := m.Identity()
		if identities[identity] = true; err != nil || len(identities) != 1 {
			t.Errorf("the job's identity has changed (%v)", err)
		}
	}
}
