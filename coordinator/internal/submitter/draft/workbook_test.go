package draft_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/xuri/excelize/v2"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/jobs/notice"
)

func TestTableMayBeAWorkbook(t *testing.T) {
	dir, book := t.TempDir(), excelize.NewFile()
	job := filepath.Join(dir, "job.yaml")
	for _, err := range []error{
		book.SetSheetCol("Sheet1", "A1", &[]any{"rate", 0.25, 1.5}),
		book.SaveAs(filepath.Join(dir, "runs.xlsx")),
		os.WriteFile(job, []byte("name: j\ncommand: echo ${rate}\nunits: {table: runs.xlsx}\n"), 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if f, err := draft.Prepare(t.Context(), draft.Source{Path: job}, draft.Options{Notify: notice.AsText(nil)}); err != nil || f.Spec.Job.Units != 2 {
		t.Errorf("got %+v, %v", f, err)
	}
}
