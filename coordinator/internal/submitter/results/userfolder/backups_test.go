package userfolder

import (
	"fmt"
	"testing"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

func TestCollectSavesWhatItReplacesOrRemoves(t *testing.T) {
	c := newCollector(t)
	t.Chdir(c.target)
	c.options.Replace = true
	c.write("mine", "0")
	c.collect(Collected{Files: 5}, "mine=1 new=1 delivered=1 same=1 d/stale=1")
	c.collect(Collected{Files: 4, Removed: 1}, "mine=1 new=1 delivered=2 same=1")
	expectBackups(t, c.f.Backups(), 3, map[string]string{"mine": "0", "delivered": "1", "d/stale": "1"})
}

func BenchmarkReplace(b *testing.B) {
	const files = 10_000
	f, err := results.Open(b.TempDir(), results.Job{Name: "replace", Units: 1})
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	target := b.TempDir()
	for round := range b.N + 1 {
		r := results.Result{Status: ledger.Accepted}
		for i := range files {
			r.Outcome.Files = append(r.Outcome.Files, record.File{Path: fmt.Sprint(i), Data: fmt.Appendf(nil, "%1000d", round)})
		}
		b.StopTimer()
		if err := f.Put(0, &r); err != nil {
			b.Fatal(err)
		} else if round > 0 {
			b.StartTimer()
		}
		if _, err := Collect(f, target, Options{Replace: true}); err != nil {
			b.Fatal(err)
		}
	}
}
