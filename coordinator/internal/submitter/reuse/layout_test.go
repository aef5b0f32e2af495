package reuse

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/results/userfolder"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/record"
)

// history runs one job again and again in a folder.
type history struct {
	*project
	written provenance.Store
	keys    string   // further ones of job.yaml
	named   []string // see Project.NamedFolders
}

func newHistory(t *testing.T) *history {
	return &history{project: newProject(t, 2), written: provenance.Store{Dir: t.TempDir()}}
}

// expect selects the job's units, and saves a result for each that runs.
func (h *history) expect(reused uint64, changes string) {
	h.t.Helper()
	yaml := "name: j\ncommand: env ${file} a b c d e f out listed\nplatforms: [linux-64]\nreuse: true\nunits: " + perFile + "\n" + h.keys
	spec, err := jobfiletest.Read(yaml, h.dir)
	must(h.t, err)
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	must(h.t, err)
	p, err := plan.Open(build.Manifest, build.ReadBlob)
	must(h.t, err)
	project := &Project{Dir: h.dir, Build: build, Written: h.written, NamedFolders: h.named}
	j, err := h.store.Select(h.t.Context(), p, Options{Fresh: h.fresh, Project: project, Notify: notice.AsText(nil)})
	must(h.t, err)
	if j.Reused() != reused || j.Changes != changes {
		h.t.Errorf("reused %d with the changes %q, want %d with %q", j.Reused(), j.Changes, reused, changes)
	}
	for n := range j.Units() {
		if !j.IsReused(n) && !h.fresh {
			j.Save(n, resultOf(n))
		} else if j.IsReused(n) {
			if row, err := j.Restore(n, Destination{Put: func(uint64, *results.Result) error { return nil }}); err != nil || row.Status != ledger.Accepted {
				h.t.Errorf("unit %d: %+v, %v", n, row, err)
			}
		}
	}
}

// deliver collects a result file into the job's folder.
func (h *history) deliver(name string) {
	folder, err := results.Open(h.t.TempDir(), results.Job{Name: "other", Units: 1, Local: true})
	must(h.t, err)
	must(h.t, folder.Put(0, &results.Result{Status: ledger.Accepted, Outcome: record.Outcome{Files: []record.File{{Path: name}}}}))
	_, err = userfolder.Collect(folder, h.dir, userfolder.Options{Written: h.written})
	must(h.t, err)
	must(h.t, folder.Close())
}

func (h *history) remove(name string) { must(h.t, os.RemoveAll(filepath.Join(h.dir, name))) }

func TestDeliveredFoldersMakeNoUnitRunAgain(t *testing.T) {
	h := newHistory(t)
	h.expect(0, "")
	for _, name := range []string{"a/x", "b/x", "c/x", "d/x", "e/x", "f/x"} {
		h.deliver(name)
		h.expect(2, "")
	}
	must(t, os.CopyFS(h.dir, fstest.MapFS{"j-results/job.json": {}, "j-results/units/0": {}, "__pycache__/x": {}}))
	h.write(2, "new")
	h.expect(2, "")
	h.remove("j-results")
	h.expect(3, "")
}

func TestUsersFoldersMakeUnitsRunAgain(t *testing.T) {
	h := newHistory(t)
	h.deliver("out/x")
	h.remove("out")
	h.expect(0, "")
	must(t, os.Mkdir(filepath.Join(h.dir, "out"), 0o700))
	h.expect(0, "the folder out (new)")
	h.deliver("listed/x")
	h.named = []string{"listed"}
	h.expect(0, "the folder listed (new)")
}

// The units may have skipped their work because the folder existed.
func TestResultsDoNotOutliveADeliveredFolder(t *testing.T) {
	h := newHistory(t)
	h.deliver("out/x")
	h.expect(0, "")
	h.remove("out")
	h.expect(0, "the folder out (gone)")
}

func TestFreshAlsoDropsTheResultsOfEarlierLayouts(t *testing.T) {
	h := newHistory(t)
	h.expect(0, "")
	h.deliver("out/x")
	h.fresh = true
	h.expect(0, "")
	h.remove("out")
	h.fresh = false
	h.expect(0, "the folder out (gone)")
}

func TestChangesAreNamed(t *testing.T) {
	h := newHistory(t)
	h.expect(0, "")
	h.write(1, "edited")
	h.expect(1, "0001.csv")
	must(t, os.WriteFile(filepath.Join(h.dir, "rates"), nil, 0o600))
	h.keys = "inputs: rates\nenv: {A: b}\nseed: 3"
	h.expect(0, "$A (new), seed, rates (new)")
	h.keys = ""
	h.write(0, "edited too")
	h.expect(1, "0000.csv")
	h.keys = "args: [x]"
	h.expect(0, "the command")
}
