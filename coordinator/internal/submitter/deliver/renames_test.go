package deliver_test

import (
	"io"
	"os"
	"runtime"
	"slices"
	"testing"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/record"
)

func TestEachDeliveryWarnsOfRenamedFiles(t *testing.T) {
	inProject(t, func(p *project) {
		p.Work(func(gridtest.Unit) gridtest.Result {
			return gridtest.Result{Takes: time.Second, Outcome: record.Outcome{Files: []record.File{{Path: "aux.csv"}}}}
		})
		j, err := job.Open(p.T.Context(), p.client, p.Submit(2).ID.String(), job.Options{})
		p.must(err)
		run := func(exports deliver.Exports) (messages []string) {
			hooks := deliver.Hooks{Stdout: io.Discard, Stderr: io.Discard, Notify: notice.AsText(func(m string) { messages = append(messages, m) })}
			_, err := deliver.Run(p.T.Context(), deliver.Grid{Job: j}, deliver.Options{Dir: p.path("out"), Wait: true, Exports: exports}, hooks)
			p.must(err)
			return messages
		}
		if runtime.GOOS != "windows" { // Store a unit as Windows does.
			if messages := run(deliver.Exports{}); len(messages) > 0 {
				p.T.Errorf("without a renamed file: %q", messages)
			}
			p.must(os.Rename(p.path("out/units/000001/out/aux.csv"), p.path("out/units/000001/out/_aux.csv")))
			p.must(os.WriteFile(p.path("out/units/000001/renamed.json"), []byte(`{"aux.csv": "_aux.csv"}`), 0o600))
		}
		want := []string{`note: renamed result files whose names this system cannot store: "aux.csv" to "_aux.csv"`}
		for _, exports := range []deliver.Exports{{}, {Collect: p.path("files")}, {Collect: p.path("here"), Temporary: true}} {
			if messages := run(exports); !slices.Equal(messages, want) {
				p.T.Errorf("%+v: %q", exports, messages)
			}
		}
	})
}
