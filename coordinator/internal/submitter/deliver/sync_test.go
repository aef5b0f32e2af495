package deliver_test

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/flush/flushtest"
	"idlegrid/coordinator/internal/submitter/job"
)

// recordFlushes lets the delivery end with a seal, and redirects its output to the file stdout.
func (p *project) recordFlushes() *flushtest.Recorder {
	stdout, err := os.Create(p.path("stdout"))
	p.must(err)
	p.T.Cleanup(func() { p.must(stdout.Close()) })
	r := &flushtest.Recorder{}
	p.options.Seal = deliver.SealSoon
	p.hooks.Flush, p.hooks.Stdout, p.hooks.Stderr, p.hooks.OutputFiles = r.Method(), stdout, io.Discard, []*os.File{stdout}
	return r
}

func TestEveryCopyThatStaysIsFlushedOnceBeforeASeal(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*deliver.Options)
		want   string // prefixes of the flushed files
	}{
		"results folder": {func(*deliver.Options) {}, "out/ files/ t.csv"},
		"concatenated":   {func(o *deliver.Options) { o.Concat = true }, "out/ files/ t.csv stdout"},
		"parallel":       {func(o *deliver.Options) { o.Temporary = true }, "files/ t.csv stdout"},
		"no seal":        {func(o *deliver.Options) { o.Seal, o.Temporary = deliver.SealNever, true }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inProject(t, func(p *project) {
				r := p.recordFlushes()
				test.change(&p.options)
				_, err := p.deliver(3, old)
				p.must(err)
				for file := range p.files() {
					want := 0
					for prefix := range strings.FieldsSeq(test.want) {
						if strings.HasPrefix(file, prefix) && (prefix != "out/" || strings.HasPrefix(file, "out/units")) {
							want = 1
						}
					}
					if got := r.Counts()[p.path(file)]; got != want {
						p.T.Errorf("%s was flushed %d times, want %d", file, got, want)
					}
				}
			})
		})
	}
}

func TestFailedFlushLeavesTheDeliveryResumable(t *testing.T) {
	errDisk := errors.New("the disk has failed")
	for _, failing := range []string{"files/1", "t.csv", "stdout"} {
		t.Run(failing, func(t *testing.T) {
			inProject(t, func(p *project) {
				r := p.recordFlushes()
				r.Fail = func(name string) error {
					if name == p.path(failing) {
						return errDisk
					}
					return nil
				}
				p.options.Temporary = true
				p.Work(writing(old))
				j, err := job.Open(p.T.Context(), p.client, p.Submit(3).ID.String(), job.Options{})
				p.must(err)
				report, err := deliver.Run(p.T.Context(), deliver.Grid{Job: j}, p.options, p.hooks)
				if !errors.Is(err, errDisk) || report.IsFinal(err) || report.Stage == deliver.Finished || p.files()["out/units/000001/out/1"] != "old" {
					p.T.Errorf("%s: stage %d, %v", failing, report.Stage, err)
				}
				r.Fail = nil
				_, err = deliver.Run(p.T.Context(), deliver.Grid{Job: j}, p.options, p.hooks)
				if got := r.Counts()[p.path(failing)]; err != nil || got != 1 {
					p.T.Errorf("the second delivery flushed %s %d times: %v", failing, got, err)
				}
			})
		})
	}
}

func TestUnitsAreNotFlushedAgainAfterTheyReplaceOthers(t *testing.T) {
	inProject(t, func(p *project) {
		_, err := p.deliver(2, old)
		p.must(err)
		r := p.recordFlushes()
		report, err := p.deliver(2, func(gridtest.Unit) string { return "new" })
		p.must(err)
		flushes := 0
		for name, n := range r.Counts() {
			if strings.HasSuffix(name, "meta.json") {
				flushes += n
			}
		}
		if !report.Replaced || flushes != 2 || r.Counts()[p.path("out/units.json")] != 1 {
			p.T.Errorf("flushed %v", r.Counts())
		}
	})
}
