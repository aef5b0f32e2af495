package deliver_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// project is a user's folder, into which jobs of a simulated grid are delivered.
type project struct {
	*gridtest.Grid
	dir     string
	client  *gridclient.Client
	options deliver.Options
	hooks   deliver.Hooks
}

func inProject(t *testing.T, test func(*project)) {
	t.Helper()
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		p := &project{Grid: g, dir: g.T.TempDir(), hooks: deliver.Hooks{Written: provenance.Store{Dir: g.T.TempDir()}}}
		var err error
		p.client, err = g.User.Connect()
		p.must(err)
		p.options = deliver.Options{Dir: p.path("out"), Wait: true, Replace: true, Exports: deliver.Exports{Table: p.path("t.csv"), Collect: p.path("files")}}
		test(p)
		p.must(p.client.Close())
	})
}

func (p *project) must(err error) {
	p.T.Helper()
	if err != nil {
		p.T.Fatal(err)
	}
}

func (p *project) path(name string) string { return filepath.Join(p.dir, name) }

// writing lets each unit print a text and write it into a file of its own.
func writing(text func(gridtest.Unit) string) gridtest.Work {
	return func(u gridtest.Unit) gridtest.Result {
		data := []byte(text(u))
		r := gridtest.Result{Takes: time.Second, Outcome: record.Outcome{Stdout: data, Files: []record.File{{Path: fmt.Sprint(u.Number), Data: data}}}}
		if len(data) == 0 {
			r.Failure = jobs.Failure{Kind: jobs.FailureTrap, Text: "bad"}
		}
		return r
	}
}

func (p *project) deliver(units uint64, text func(gridtest.Unit) string, change ...func(*manifest.Manifest)) (*deliver.Report, error) {
	p.Work(writing(text))
	j, err := job.Open(p.T.Context(), p.client, p.Submit(units, change...).ID.String(), job.Options{})
	p.must(err)
	return deliver.Run(p.T.Context(), deliver.Grid{Job: j}, p.options, p.hooks)
}

// files returns the contents of the user's files, without staged results.
func (p *project) files() map[string]string {
	all := map[string]string{}
	p.must(fs.WalkDir(os.DirFS(p.dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.Contains(name, "replacement-") {
			return err
		}
		data, err := os.ReadFile(p.path(name))
		all[name] = string(data)
		return err
	}))
	return all
}

func old(gridtest.Unit) string { return "old" }

func TestNothingIsReplacedUntilTheNewResultsHavePassed(t *testing.T) {
	verified := func(m *manifest.Manifest) { m.VerifyPercent = 100 }
	byPC := func(u gridtest.Unit) string { return u.On.IP }
	for name, test := range map[string]struct {
		text     func(gridtest.Unit) string
		noFolder bool
		want     error
	}{
		"not reproducible":               {byPC, false, deliver.ErrNotVerified},
		"not reproducible, only a table": {byPC, true, deliver.ErrNotVerified},
		"a unit fails":                   {func(u gridtest.Unit) string { return strings.Repeat("new", int(u.Number)) }, false, nil},
		"a unit fails, and only a table": {func(u gridtest.Unit) string { return strings.Repeat("new", int(u.Number)) }, true, nil},
	} {
		t.Run(name, func(t *testing.T) {
			inProject(t, func(p *project) {
				_, err := p.deliver(3, old, verified)
				p.must(err)
				before := p.files()
				p.hooks.Combine = func(context.Context, *results.Folder) (*deliver.Combined, error) {
					return nil, errors.New("it was combined")
				}
				p.options.NoFolder = test.noFolder
				report, err := p.deliver(3, test.text, verified)
				if !errors.Is(err, test.want) || report.Replaced || before["files/2"] != "old" || !maps.Equal(p.files(), before) {
					t.Errorf("%v; the files are now %q", err, p.files())
				}
			})
		})
	}
}

func TestPartialResultsOfAJobWithVerifyReplaceNoFile(t *testing.T) {
	inProject(t, func(p *project) {
		p.must(errors.Join(os.Mkdir(p.path("files"), 0o700), os.WriteFile(p.path("files/1"), []byte("mine"), 0o600), os.WriteFile(p.path("t.csv"), []byte("mine"), 0o600)))
		p.options.Partial = true
		_, err := p.deliver(3, func(u gridtest.Unit) string { return strings.Repeat("new", int(u.Number)) }, func(m *manifest.Manifest) { m.VerifyPercent = 100 })
		if files := p.files(); !errors.Is(err, deliver.ErrWithheld) || files["files/1"] != "mine" || files["t.csv"] != "mine" {
			t.Errorf("%v; the files are now %q", err, files)
		}
	})
}

func TestReplaceRemovesFilesThatOnlyTheOldResultsHad(t *testing.T) {
	inProject(t, func(p *project) {
		_, err := p.deliver(3, old)
		p.must(errors.Join(err, os.WriteFile(p.path("files/mine"), []byte("mine"), 0o600)))
		report, err := p.deliver(2, func(gridtest.Unit) string { return "new" })
		p.must(err)
		files := p.files()
		if _, stale := files["files/2"]; stale || !report.Replaced || files["files/1"] != "new" || files["files/mine"] != "mine" || strings.Contains(files["t.csv"], "old") {
			t.Errorf("%q", files)
		}
	})
}

func TestOnlyAnUnchangedTableOfGridctlMayBeReplaced(t *testing.T) {
	inProject(t, func(p *project) {
		p.options.Replace = false
		_, err := p.deliver(1, old)
		p.must(errors.Join(err, deliver.CheckDestination(p.options, p.hooks.Written, false)))
		p.must(os.WriteFile(p.options.Table, []byte("unit,note\n0,mine\n"), 0o600))
		if err := deliver.CheckDestination(p.options, p.hooks.Written, false); jobs.KindOf(err) != jobs.Exists {
			t.Errorf("a user's file that looks like a table: %v", err)
		}
	})
}

func TestAFileCreatedDuringTheWaitIsNotOverwritten(t *testing.T) {
	inProject(t, func(p *project) {
		p.options.Replace = false
		p.hooks.OnFilled = func() { p.must(os.WriteFile(p.options.Table, []byte("mine"), 0o600)) }
		if _, err := p.deliver(1, old); jobs.KindOf(err) != jobs.Exists || p.files()["t.csv"] != "mine" {
			t.Errorf("%v; the files are now %q", err, p.files())
		}
	})
}

func TestTableWithoutAFolderReportsResumedUnits(t *testing.T) {
	inProject(t, func(p *project) {
		p.Work(func(u gridtest.Unit) gridtest.Result {
			stderr := strings.Repeat(jobs.RestartLine("resumed"), int(u.Number%2))
			return gridtest.Result{Takes: time.Second, Outcome: record.Outcome{Stderr: []byte(stderr)}}
		})
		j, err := job.Open(p.T.Context(), p.client, p.Submit(4).ID.String(), job.Options{})
		p.must(err)
		p.options.NoFolder = true
		report, err := deliver.Run(p.T.Context(), deliver.Grid{Job: j}, p.options, p.hooks)
		p.must(err)
		if got := report.Notices.RestartFiles; !slices.Equal(got, []results.Notice{{Units: 2, FirstUnit: 1, Message: "resumed"}}) {
			t.Errorf("got %+v", got)
		}
	})
}
