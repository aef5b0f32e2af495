package reuse

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/record"
	"idlegrid/jobs/upload"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type project struct {
	t        *testing.T
	dir      string
	store    Store
	build    *upload.Build
	warnings []string
	fresh    bool
}

func newProject(t *testing.T, files int) *project {
	t.Helper()
	p := &project{t: t, dir: t.TempDir(), store: Store{Dir: filepath.Join(t.TempDir(), "reuse")}}
	for i := range files {
		p.write(i, fmt.Sprint(i))
	}
	return p
}

func (p *project) write(file int, text string) {
	must(p.t, os.WriteFile(filepath.Join(p.dir, fmt.Sprintf("%04d.csv", file)), []byte(text), 0o600))
}

const perFile = "{files: '*.csv'}"

func (p *project) selectUnits(units string) *Job {
	yaml := "name: j\ncommand: [env]\nplatforms: [linux-64]\nreuse: true\nunits: " + units
	if units == perFile {
		yaml += "\nargs: ['${file}']"
	}
	spec, err := jobfiletest.Read(yaml, p.dir)
	must(p.t, err)
	p.build, err = spec.Build(jobs.KeyID{1}, time.Now())
	must(p.t, err)
	planned, err := plan.Open(p.build.Manifest, p.build.ReadBlob)
	must(p.t, err)
	j, err := p.store.Select(p.t.Context(), planned, Options{Fresh: p.fresh, Notify: notice.AsText(func(m string) { p.warnings = append(p.warnings, m) })})
	must(p.t, err)
	return j
}

func resultOf(unit uint64) *results.Result {
	return &results.Result{Status: ledger.Accepted, Platform: "linux/amd64", Times: jobs.Times{CPU: time.Second}, Outcome: record.Outcome{
		Stdout: fmt.Append(nil, unit), Files: []record.File{{Path: "out/a.txt", Data: []byte("a")}},
	}}
}

func runMissing(j *Job) {
	for _, n := range j.Missing {
		j.Save(n, resultOf(n))
	}
}

func (p *project) resultPath(j *Job, n uint64) string {
	unit, err := j.Plan.Unit(n)
	must(p.t, err)
	return p.store.resultPath(unit.Key)
}

func TestTenOfAThousandFilesChange(t *testing.T) {
	p := newProject(t, 1000)
	runMissing(p.selectUnits(perFile))
	var changed []uint64
	for i := 7; i < 1000; i += 100 {
		p.write(i, fmt.Sprint("changed ", i))
		changed = append(changed, uint64(i))
	}
	j := p.selectUnits(perFile)
	if !slices.Equal(j.Missing, changed) {
		t.Fatalf("runs %v, expected %v", j.Missing, changed)
	}
	subset, err := j.Subset(p.build)
	must(t, err)
	if subset.Manifest.Units != 10 || len(subset.Files) != 10+3 { // with the command, the input list and the table
		t.Errorf("submits %d units and %d files", subset.Manifest.Units, len(subset.Files))
	}

	must(t, j.Record(subset.ID(), p.build))
	recorded, err := p.store.Recorded(subset.ID(), subset.Manifest, nil)
	must(t, err)
	var got record.Outcome
	row, err := recorded.Restore(8, Destination{Put: func(_ uint64, r *results.Result) (err error) {
		if !r.Reused || r.Times.CPU != time.Second {
			t.Errorf("restored %+v", r)
		}
		got, err = r.Data().Load()
		return err
	}})
	must(t, err)
	if want := resultOf(8).Outcome.Digest(); !slices.Equal(recorded.Missing, changed) || got.Digest() != want || row.Digest != want {
		t.Errorf("the recorded job runs %v and restores %+v", recorded.Missing, got)
	}
}

func TestResultsWithTheEarlierDefaultLifetimeAreReused(t *testing.T) {
	p := newProject(t, 0)
	runMissing(p.selectUnits("3\nkeep: 14d"))
	if j := p.selectUnits("3"); j.Reused() != 3 {
		t.Errorf("%d of 3 units are reused", j.Reused())
	}
}

func TestFailuresAreNotSaved(t *testing.T) {
	p := newProject(t, 1)
	p.selectUnits(perFile).Save(0, &results.Result{Status: ledger.Failed, Failure: jobs.Failure{Kind: jobs.FailureInput}})
	if j := p.selectUnits(perFile); j.Reused() != 0 {
		t.Error("a failure is reused")
	}
}

func TestResultOfAnotherPlatformRunsAgain(t *testing.T) {
	p, r := newProject(t, 1), resultOf(0)
	r.Platform = "windows/amd64"
	p.selectUnits(perFile).Save(0, r)
	if j := p.selectUnits(perFile); j.Reused() != 0 {
		t.Error("a job for Linux reuses a result from Windows")
	}
}

func TestAnEarlierJobDoesNotUndoFresh(t *testing.T) {
	p := newProject(t, 2)
	earlier := p.selectUnits(perFile)
	runMissing(earlier)
	earlier.selected = earlier.selected.Add(-time.Second)
	p.fresh = true
	p.selectUnits(perFile).Save(0, resultOf(7)) // Unit 1 fails.
	runMissing(earlier)
	p.fresh = false
	if got, want := p.selectUnits(perFile).reused, []jobs.Digest{resultOf(7).Outcome.Digest(), {}}; !slices.Equal(got, want) {
		t.Errorf("reuses %v, expected %v", got, want)
	}
}

func TestForgottenResultsStayForgotten(t *testing.T) {
	p := newProject(t, 3)
	doubted := p.selectUnits(perFile)
	doubted.selected = doubted.selected.Add(-time.Second)
	p.selectUnits(perFile).Save(1, resultOf(7))
	must(t, doubted.Forget([]uint64{0, 1}))
	runMissing(doubted) // a download after the verification
	want := []jobs.Digest{{}, resultOf(7).Outcome.Digest(), resultOf(2).Outcome.Digest()}
	if got := p.selectUnits(perFile).reused; !slices.Equal(got, want) {
		t.Errorf("reuses %v, expected %v", got, want)
	}
}

func TestDamagedResultRunsAgain(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"empty":        func([]byte) []byte { return nil },
		"truncated":    func(b []byte) []byte { return b[:len(b)-1] },
		"zeroed":       func(b []byte) []byte { return make([]byte, len(b)) },
		"other output": func(b []byte) []byte { b[2]++; return b },
	} {
		p := newProject(t, 2)
		j := p.selectUnits(perFile)
		runMissing(j)
		data, err := os.ReadFile(p.resultPath(j, 1))
		must(t, err)
		must(t, os.WriteFile(p.resultPath(j, 1), damage(data), 0o600))
		if missing := p.selectUnits(perFile).Missing; !slices.Equal(missing, []uint64{1}) {
			t.Errorf("%s: runs %v", name, missing)
		}
	}
}

func TestResultDeletedAfterSubmission(t *testing.T) {
	p := newProject(t, 1)
	runMissing(p.selectUnits(perFile))
	j := p.selectUnits(perFile)
	folder, err := results.Open(t.TempDir(), results.Job{ID: jobs.Digest{1}, Units: 1})
	must(t, err)
	defer folder.Close()
	for n := range j.Units() {
		if j.IsReused(n) {
			row, err := j.Restore(n, Destination{Put: folder.Put, Has: folder.Verified})
			must(t, err)
			folder.Note(row)
		}
	}
	must(t, os.Remove(p.resultPath(j, 0)))

	discard := func(uint64, *results.Result) error { return nil }
	hasOther := func(uint64) (jobs.Digest, bool) { return jobs.Digest{9}, true }
	for name, c := range map[string]struct {
		to             Destination
		accepted, gone bool
	}{
		"nowhere else":       {to: Destination{Put: discard}, gone: true},
		"in the destination": {to: Destination{Has: folder.Verified}, accepted: true},
		"in the fallback":    {to: Destination{Put: discard, Fallback: folder}, accepted: true},
		"another result":     {to: Destination{Put: discard, Has: hasOther}, gone: true},
		"no delivery":        {to: Destination{Has: hasOther, Fallback: folder}},
	} {
		if row, err := j.Restore(0, c.to); err != nil || (row.Status == ledger.Accepted) != c.accepted || row.Unavailable() != c.gone {
			t.Errorf("%s: %+v, %v", name, row, err)
		}
	}
	t.Run("unreadable in the fallback", func(t *testing.T) {
		if os.Geteuid() <= 0 {
			t.Skip("file modes do not stop root or Windows from reading")
		}
		must(t, folder.Save())
		must(t, os.Chmod(filepath.Join(folder.UnitDir(0), "meta.json"), 0))
		if _, err := j.Restore(0, Destination{Put: discard, Fallback: folder}); !errors.Is(err, os.ErrPermission) {
			t.Errorf("got %v", err)
		}
	})
}

func TestWarnings(t *testing.T) {
	p := newProject(t, 0)
	j := p.selectUnits("{parameters: {a: [x, y, x]}}")
	must(t, os.WriteFile(p.store.Dir, nil, 0o600)) // in place of the folder
	runMissing(j)
	if w := p.warnings; len(w) != 2 || !strings.Contains(w[0], "units 0 and 2 are the same") || !strings.Contains(w[1], "cannot save") {
		t.Errorf("warnings: %q", w)
	}
}

func TestDamagedRecord(t *testing.T) {
	p := newProject(t, 2)
	id := jobs.JobID{1}
	must(t, p.selectUnits(perFile).Record(id, p.build))
	must(t, os.Truncate(filepath.Join(p.store.jobsDir(), id.String()), 300))
	if _, err := p.store.Recorded(id, p.build.Manifest, nil); jobs.KindOf(err) != jobs.Corrupt {
		t.Errorf("got %v", err)
	}
}

func TestPrune(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	for limit, want := range map[int64]string{
		MaxBytes:      "jobs/b results/d results/e results/now",
		2 * blockSize: "jobs/b results/e results/now",
		0:             "jobs/b results/now",
	} {
		s := Store{Dir: t.TempDir()}
		var kept []string
		ages := map[string]time.Duration{
			"jobs/a": MaxIdle + day, "jobs/b": 9 * day, "results/c": MaxIdle + day, "results/d": 2 * day, "results/e": day, "results/now": -time.Hour,
		}
		for name, age := range ages {
			path := filepath.Join(s.Dir, name)
			must(t, os.MkdirAll(filepath.Dir(path), 0o700))
			must(t, os.WriteFile(path, nil, 0o600))
			must(t, os.Chtimes(path, now, now.Add(-age)))
		}
		must(t, s.prune(limit, now))
		for name := range ages {
			if _, err := os.Stat(filepath.Join(s.Dir, name)); err == nil {
				kept = append(kept, name)
			}
		}
		if slices.Sort(kept); strings.Join(kept, " ") != want {
			t.Errorf("limit %d keeps %v, expected %s", limit, kept, want)
		}
	}
}

// Earlier releases have saved up to 2,800 bytes of a trial run's observation in the trailer.
func TestResultWithAnObservationIsRestored(t *testing.T) {
	p, saved := newProject(t, 1), resultOf(0)
	first := p.selectUnits(perFile)
	first.Save(0, saved)
	paths, err := filepath.Glob(filepath.Join(first.store.Dir, "results", "*", "*"))
	must(t, err)
	entry, err := os.ReadFile(paths[0])
	must(t, err)
	end := len(entry) - lengthSize
	field := `,"Observation":"` + base64.StdEncoding.EncodeToString(make([]byte, 2800)) + `"`
	length := binary.BigEndian.Uint32(entry[end:]) + uint32(len(field))
	must(t, os.WriteFile(paths[0], binary.BigEndian.AppendUint32(append(entry[:end-1], field+"}"...), length), 0o600))

	j := p.selectUnits(perFile)
	row, err := j.Restore(0, Destination{Put: func(uint64, *results.Result) error { return nil }})
	if err != nil || j.Reused() != 1 || row.Digest != saved.Outcome.Digest() {
		t.Errorf("got %+v, %v", row, err)
	}
}
