package accounts_test

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/jobtest"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestTallyWithMostReportsDecides(t *testing.T) {
	pool := jobtest.NewPool(t, 0)
	job, now := pool.Admit("job", nil), time.Now()
	book, err := accounts.New(accounts.Options{Path: filepath.Join(t.TempDir(), accounts.File), Owner: pool.Store.Owner, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer book.Close()
	account := func(cpu uint64) []ledger.HourSpend {
		return []ledger.HourSpend{{Hour: record.HourOf(now), Spend: ledger.Spend{CPU: [ledger.Uses]uint64{cpu}}}}
	}
	for _, step := range []struct{ reports, cpu, want uint64 }{{2, 20, 20}, {3, 30, 30}, {2, 20, 30}} {
		tallyErr := book.SawTally(job, &gridv1.Tally{Shards: []*gridv1.ShardTally{{Reports: step.reports, Account: steward.AccountToProto(account(step.cpu))}}})
		book.Saw(accounts.Look{Jobs: []records.Job{job}, Accounts: map[jobs.ShardID][]ledger.HourSpend{{Job: job.ID}: account(1)}}, now)
		rows, err := book.Rows(now.Add(-2*time.Hour), now.Add(time.Hour), func(jobs.KeyID, string) bool { return true })
		if tallyErr != nil || err != nil || len(rows) != 1 || rows[0].Total() != step.want {
			t.Errorf("%+v: %v, %v, %v", step, rows, tallyErr, err)
		}
	}
}
