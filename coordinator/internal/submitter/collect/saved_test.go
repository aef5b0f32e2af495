package collect_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

func TestFromFolderAcceptsOnlyListedResults(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*results.Folder) error
		want   error
	}{
		"unchanged": {change: func(*results.Folder) error { return nil }},
		"no longer accepted": {want: progress.ErrKeepersOff, change: func(f *results.Folder) error {
			f.Note(results.Row{Unit: 0, Status: ledger.Sealed})
			return f.Save()
		}},
		"another job's result": {want: progress.ErrKeepersOff, change: func(f *results.Folder) error {
			return f.Put(0, &results.Result{Status: ledger.Accepted, Outcome: record.Outcome{Stdout: []byte("foreign")}})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 1, func(g *gridtest.Grid) {
				g.Work(gridtest.Takes(time.Second))
				j, err := job.Open(g.T.Context(), connect(g), g.Submit(1).ID.String(), job.Options{})
				check(g, err)
				sink := &collect.Folder{Dir: g.T.TempDir(), Label: j.Label()}
				defer func() { check(g, sink.Close()) }()
				readIndex := func() []byte {
					data, err := os.ReadFile(filepath.Join(sink.Dir, "units.json"))
					check(g, err)
					return data
				}
				_, err = collect.Run(g.T.Context(), j, sink, collect.Options{Until: collect.Delivered})
				check(g, err)
				saved, err := sink.Open()
				check(g, err)
				check(g, c.change(saved))
				before := readIndex()
				if _, err := collect.FromFolder(g.T.Context(), j, saved, sink); !errors.Is(err, c.want) || !bytes.Equal(before, readIndex()) {
					g.T.Errorf("error %v; units.json is %s", err, readIndex())
				}
			})
		})
	}
}
