package jobfile_test

import (
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

const solverJob = "name: solver\ncommand: solve\nunits: 2\n"

func TestRestartFilesNeedAFeatureAndKeepTheSeeds(t *testing.T) {
	dir := folder(t, nil)
	identities := map[jobs.Digest]bool{}
	for line, want := range map[string][]string{
		"":                                    nil,
		"restart_files: ./state.chk":          {"state.chk"},
		"restart_files: [saves/, 'r.*', a b]": {"saves", "r.*", "a b"},
	} {
		spec, err := load(t, dir, solverJob+line)
		if err != nil {
			t.Fatal(err)
		}
		build, err := spec.Build(jobs.KeyID{1}, noon)
		if err != nil {
			t.Fatal(err)
		}
		m, err := manifest.Decode(build.Payload)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(m.RestartFiles, want) || m.HasRestartFiles() != (want != nil) {
			t.Errorf("%q: got %q with the features %q", line, m.RestartFiles, m.Features)
		}
		identity, err := m.Identity()
		if identities[identity] = true; err != nil || len(identities) > 1 {
			t.Errorf("%q changes the seeds: %v", line, err)
		}
	}
}

func TestRestartFilesMistakes(t *testing.T) {
	dir := folder(t, nil)
	for text, want := range map[string]string{
		solverJob + "restart_files: s${unit}.chk":     "has a placeholder",
		solverJob + "restart_files: ../s":             "relative to the working directory",
		solverJob + "restart_files: /tmp/s":           "relative to the working directory",
		solverJob + "restart_files: 's['":             "is not a glob",
		solverJob + "restart_files: s\ncheckpoint: 0": "turns checkpoints off",
		minimal + "restart_files: s":                  "needs a job with a command",
	} {
		if _, err := load(t, dir, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestRestartFileAmongTheInputsIsNoted(t *testing.T) {
	spec, err := load(t, folder(t, map[string]string{"old.chk": "1"}), solverJob+"inputs: [old.chk]\nrestart_files: '*.chk'")
	if err != nil || !strings.Contains(strings.Join(spec.Notes, "\n"), `"old.chk" is both an input and in restart_files`) {
		t.Errorf("got %+v, %v", spec, err)
	}
}
