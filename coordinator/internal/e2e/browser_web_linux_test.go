package e2e_test

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// TestBrowserVisitsEveryPage looks at all pages of a real grid's web UI.
func TestBrowserVisitsEveryPage(t *testing.T) {
	browser := newBrowser(t)
	g := emptyGrid(t, patience)
	plantHarvest(t, filepath.Join(g.coordinator.state, accounts.File))
	g.openPage(always, always)
	id := g.submit(g.job("failing", 40, 1e6, "args: [\"${unit}\", \"4\"]\nretries: 0"))
	g.exits(3, "gridctl", "wait", id.String())
	get := g.browse(alice)
	g.until("the page knows that the job has ended", func() bool {
		_, text := get("/jobs/" + id.String())
		return strings.Contains(text, "incomplete") && strings.Contains(text, "<pre")
	})
	g.put(g.path("plots", "job.yaml"), "name: plots\nprogram: plot.wasm\nargs: [\"${size}\"]\nunits: {parameters: {size: [small, large]}}\n")
	if err := goBuild([]string{"GOOS=wasip1", "GOARCH=wasm"}, "-o", g.path("plots", "plot.wasm"), "./coordinator/internal/web/testdata/plot"); err != nil {
		t.Fatal(err)
	}
	plots := g.submit(g.path("plots", "job.yaml"))
	g.must("gridctl", "wait", plots.String())
	g.put(g.path("native", "job.yaml"), "name: needs-native\ncommand: echo ${unit}\nunits: 4\n")
	waiting := g.submit(g.path("native", "job.yaml"))
	link := func(who string, job ...string) (link string) {
		g.as(who, func() {
			link = strings.TrimSpace(g.must("gridctl", append([]string{"open", "--print"}, job...)...).stdout)
		})
		return link
	}
	browser.run(g, "pages.mjs", map[string]string{
		"job": id.String(), "later": "spoken-of-later", "plots": plots.String(), "waiting": waiting.String(),
		"submitter": link(alice, id.String()), "operator": link(operator), "plain": link(alice),
	}, browserActions{
		"submit another job": func() string { return g.submit(g.job("spoken-of-later", 2, 1e6, "")).String() },
	})
}

// plantHarvest writes five weeks of an office into the accounts of a coordinator that has not run yet: PCs that are offered
// by night and at weekends, and jobs of 25 people that have expired. Fewer PCs sleep each day, so the harvested share depends on
// the period.
func plantHarvest(t *testing.T, path string) {
	t.Helper()
	book, err := accounts.New(accounts.Options{
		Path: path, Owner: func(by jobs.KeyID) string { return fmt.Sprintf("planted-%02d", by[0]) }, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	const people = 25
	now := time.Now()
	spent := make([][]ledger.HourSpend, people)
	for at := now.Add(-35 * 24 * time.Hour); at.Before(now); at = at.Add(5 * time.Minute) {
		cores := 400
		if at.Weekday() != time.Saturday && at.Weekday() != time.Sunday && at.Hour() >= 8 && at.Hour() < 18 {
			cores = 40 + 5*at.Hour()
		}
		book.Saw(accounts.Look{Cores: cores, OfflineCores: 20 * int(now.Sub(at).Hours()/24)}, at)
		if at.Minute() >= 5 || now.Sub(at) > 28*24*time.Hour {
			continue // once an hour, and within the life of a job
		}
		for n := range spent {
			h := ledger.HourSpend{Hour: record.HourOf(at)}
			us := uint64(cores) * 3600e6 / uint64(2*(n+2)*(n+3)) * uint64(20+at.Hour()*at.Day()%30) / 30
			h.CPU = [ledger.Uses]uint64{
				ledger.UsefulCPU: us, ledger.RepeatedCPU: us / 100, ledger.FailedCPU: us / 200, ledger.LostCPU: us / 20, ledger.OverheadCPU: us / 50,
			}
			spent[n] = append(spent[n], h)
		}
	}
	look := accounts.Look{Accounts: map[jobs.ShardID][]ledger.HourSpend{}}
	for n, account := range spent {
		m := &manifest.Manifest{Submitter: jobs.KeyID{byte(n), 1}, Runtime: manifest.RuntimeWasm, Units: 1, Bundle: 1, Expires: now.Add(-time.Hour)}
		id := jobs.JobID{byte(n), 1}
		look.Jobs, look.Accounts[jobs.ShardID{Job: id}] = append(look.Jobs, records.Job{ID: id, Manifest: m}), account
	}
	book.Saw(look, now)
	ended, end := context.WithCancel(t.Context())
	end()
	book.Run(ended) // writes a last time
	if err := book.Close(); err != nil {
		t.Fatal(err)
	}
}
