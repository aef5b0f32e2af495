package collect

import (
	"testing"

	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/storetest"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// The pack has the last unit of the first window and the first of the second. Its report arrived after the round had passed the
// first window.
func TestPackIsReleasedOnlyWhenAllItsUnitsAreWritten(t *testing.T) {
	const window = progress.WindowUnits
	client := storetest.New(t)
	run := client.AddJob(client.NewManifest(window+1, 1000))
	pack := job.Pack{Run: run.ID, Blob: jobs.Blob{Digest: jobs.Digest{2}, Size: releaseBytes}}
	client.AddReport(run, client.Authority.Agent(), pack.Blob,
		record.UnitReport{Unit: window - 1, Outcome: jobs.Digest{3}}, record.UnitReport{Unit: window, Outcome: jobs.Digest{4}})
	c := &collector{job: job.Of(client.Client, run, job.Options{}), rows: results.NewRows(window + 1)}
	for _, step := range []struct {
		written    uint64
		releasable bool
	}{{window, false}, {window - 1, true}} {
		c.rows.Set(results.Row{Unit: step.written, Status: ledger.Accepted, Digest: jobs.Digest{9}})
		packs := map[job.Pack]bool{pack: true}
		if err := c.keepUnwritten(packs); err != nil || packs[pack] != step.releasable {
			t.Errorf("after unit %d: releasable %t, %v", step.written, packs[pack], err)
		}
	}
}
