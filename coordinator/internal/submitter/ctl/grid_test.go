package ctl

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/submitting"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// TestSubmitGoesWrong changes an input after it was hashed and before it is uploaded. Then a job is admitted of which this
// machine cannot keep a copy, as on a full disk: who is not told that it is there submits it again. At last the
// coordinator ends while it gets the files.
func TestSubmitGoesWrong(t *testing.T) {
	oneGrid := NewGrid(t)
	folder := oneGrid.logIn()
	dir := t.TempDir()
	write := func(name, content string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("program.wasm", jobfiletest.Module(""))
	write("input.txt", "as it was")
	write("job.yaml", "name: changed\nkeep: 1d\ntimeout: 10m\nprogram: program.wasm\ninputs: [input.txt]\nunits: {count: 1}\n")
	spec, err := jobfiletest.Read(string(testenv.Must(os.ReadFile(filepath.Join(dir, "job.yaml")))), dir)
	if err != nil {
		t.Fatal(err)
	}
	g, err := gridclient.Open(t.Context(), gridclient.Options{Login: folder})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := g.Close(); err != nil {
			t.Error(err)
		}
	}()
	build, err := spec.Build(g.ID(), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	write("input.txt", "as it is!")
	_, err = g.Submitter.Submit(t.Context(), build.Payload, submitting.SourcesOf(build), submitting.Options{})
	if err == nil || !strings.Contains(err.Error(), "input.txt changed since it was checked") || jobs.HintOf(err) != "submit again" {
		t.Errorf("got %v with hint %q", err, jobs.HintOf(err))
	}
	if exitCode(err) != exitUsage {
		t.Errorf("exit code %d, expected %d", exitCode(err), exitUsage)
	}
	if build, err = spec.Build(g.ID(), time.Now()); err != nil {
		t.Fatal(err)
	}
	if err := g.Jobs.Store.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err = g.Submitter.Submit(t.Context(), build.Payload, submitting.SourcesOf(build), submitting.Options{}); err == nil || !strings.Contains(jobs.HintOf(err), "gridctl status "+build.ID().String()) {
		t.Errorf("admitted: got %v with hint %q", err, jobs.HintOf(err))
	}
	write("input.txt", "not uploaded yet")
	if build, err = spec.Build(g.ID(), time.Now()); err != nil {
		t.Fatal(err)
	}
	files, stop := map[jobs.Blob]submitting.Source{}, sync.OnceValue(oneGrid.StopCoordinator)
	for _, f := range build.Files {
		files[f.Blob] = submitting.Source{Open: func() (io.ReadCloser, error) {
			if err := stop(); err != nil {
				t.Error(err)
			}
			return f.Open()
		}}
	}
	_, err = g.Submitter.Submit(t.Context(), build.Payload, files, submitting.Options{})
	if err == nil || !strings.HasPrefix(jobs.HintOf(err), "nothing was submitted") {
		t.Errorf("without the coordinator: got %v with hint %q", err, jobs.HintOf(err))
	}
}
