package deliver_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// submitNative submits a native job from a folder with the unsent files calib.json and report.csv. A script mentions the second.
func (p *project) submitNative(units uint64, work gridtest.Work) *job.Job {
	for _, m := range p.Agents {
		m.Stop()
		m.Native = func() error { return nil }
		m.Start()
		p.AwaitPool(len(p.Agents))
	}
	for _, name := range []string{"calib.json", "report.csv"} {
		p.must(os.WriteFile(p.path(name), nil, 0o600))
	}
	p.hooks.Review = &unsent.Review{Dir: p.dir, Mentioned: []unsent.Missing{{Kind: unsent.File, Name: "report.csv", MayBeOutput: "report.csv"}}}
	p.options = deliver.Options{Dir: p.path("out"), Wait: true}
	p.Work(work)
	submitted := p.Submit(units, func(m *manifest.Manifest) {
		m.Runtime, m.Platforms = manifest.RuntimeNative, []string{jobs.Platform()}
	})
	j, err := job.Open(p.T.Context(), p.client, submitted.ID.String(), job.Options{})
	p.must(err)
	return j
}

// download returns the names of the risks. Like a later command, the next download has only the saved review.
func (p *project) download(j *job.Job) (risks []string) {
	p.hooks.Adviser = &draft.Adviser{Form: draft.FileForm}
	report, err := deliver.Run(p.T.Context(), deliver.Grid{Job: j}, p.options, p.hooks)
	if withheld, isRisk := errors.AsType[*risk.Error](err); isRisk && report.Stage == deliver.Withholding {
		risks = risk.Names(withheld.Risks)
	} else {
		p.must(err)
	}
	p.hooks.Review = nil
	return risks
}

func TestSavedReviewWithObservationsStillOpens(t *testing.T) {
	inProject(t, func(p *project) {
		j := p.submitNative(1, func(gridtest.Unit) gridtest.Result { return gridtest.Result{} })
		mentioned := []unsent.Missing{{Name: "calib.json", MayBeOutput: "calib.json"}, {Name: "report.csv", MayBeOutput: "report.csv"}}
		p.must(p.hooks.Written.SaveReview(j.Label().ID, map[string]any{
			"Dir": p.dir, "Mentioned": mentioned, "Accepted": []string{"missing:calib.json"},
			"Observations": map[string]string{"unit 0": `{"missing":["report.csv"]}`}, "StdinBlocks": "a.block-*.txt",
			"Ignored": []string{"out"}, "Described": []string{"job.yaml"}, "SentPatterns": map[string]bool{"*.sh": true},
		}))
		p.hooks.Review = nil
		if got := p.download(j); !slices.Equal(got, []string{"missing:report.csv"}) {
			p.T.Errorf("got %q", got)
		}
	})
}

func TestWhenAMentionedFileIsARisk(t *testing.T) {
	returned, mention := record.Outcome{Files: []record.File{{Path: "report.csv"}}}, []string{"missing:report.csv"}
	for name, test := range map[string]struct {
		last     gridtest.Result // The other unit returns nothing.
		combined *results.Result
		want     []string
	}{
		"no unit returns it":          {want: mention},
		"nor does the combine step":   {combined: &results.Result{}, want: mention},
		"a unit returns it":           {last: gridtest.Result{Outcome: returned}},
		"the combine step returns it": {combined: &results.Result{Outcome: returned}},
		"a unit is open":              {last: gridtest.Result{Takes: time.Hour}},
	} {
		t.Run(name, func(t *testing.T) {
			inProject(t, func(p *project) {
				j := p.submitNative(2, func(u gridtest.Unit) gridtest.Result {
					return []gridtest.Result{{}, test.last}[u.Number]
				})
				if test.combined != nil {
					p.hooks.Combine = func(context.Context, *results.Folder) (*deliver.Combined, error) {
						return &deliver.Combined{Result: test.combined}, nil
					}
				}
				time.Sleep(time.Minute)
				p.options.Wait, p.options.Partial = false, true
				for i := range 2 {
					if got := p.download(j); !slices.Equal(got, test.want) {
						p.T.Errorf("download %d: %q", i, got)
					}
				}
				if _, has := p.files()["out/units/000000/meta.json"]; !has {
					p.T.Error("the first unit was not downloaded")
				}
			})
		})
	}
}

func TestOneReportAmongManyHarmlessOnesIsARisk(t *testing.T) {
	const units = 1100
	inProject(t, func(p *project) {
		j := p.submitNative(units, func(u gridtest.Unit) gridtest.Result {
			result := gridtest.Result{Outcome: record.Outcome{Stderr: []byte("cat: calib.json: No such file\n")}}
			if u.Number < units-1 {
				result.Outcome.Stderr = []byte("pattern not found in report.csv\n")
			}
			return result
		})
		p.options.AcceptRisks = []string{"missing:report.csv"}
		if got := p.download(j); !slices.Equal(got, []string{"missing:calib.json"}) {
			p.T.Errorf("got %q", got)
		}
	})
}
