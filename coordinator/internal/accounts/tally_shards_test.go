package accounts_test

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/agent/peer/steward"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/jobtest"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestTallyOfSeveralShardsIsAccountedWhole(t *testing.T) {
	pool := jobtest.NewPool(t, 0)
	job, now := pool.Admit("sharded", func(m *manifest.Manifest) { m.Units = manifest.ShardBundles + 1 }), time.Now()
	book, err := accounts.New(accounts.Options{Path: filepath.Join(t.TempDir(), accounts.File), Owner: pool.Store.Owner, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer book.Close()
	shard := func(reports uint64) *gridv1.ShardTally {
		account := []ledger.HourSpend{{Hour: record.HourOf(now), Spend: ledger.Spend{CPU: [ledger.Uses]uint64{10 * reports}}}}
		return &gridv1.ShardTally{Reports: reports, Account: steward.AccountToProto(account)}
	}
	if err := book.SawTally(job, &gridv1.Tally{Shards: []*gridv1.ShardTally{shard(9)}}); jobs.KindOf(err) != jobs.Invalid {
		t.Errorf("a tally without the second shard: %v", err)
	}
	for _, step := range []struct{ first, second, want uint64 }{{2, 1, 30}, {2, 4, 60}, {3, 1, 60}} {
		tallyErr := book.SawTally(job, pool.Archive(job.ID, shard(step.first), shard(step.second)))
		rows, err := book.Rows(now.Add(-2*time.Hour), now.Add(time.Hour), func(jobs.KeyID, string) bool { return true })
		if tallyErr != nil || err != nil || len(rows) != 1 || rows[0].Total() != step.want {
			t.Errorf("%+v: %v, %v, %v", step, rows, tallyErr, err)
		}
	}
}
