package e2e_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"net/http/httputil"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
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
	plots := g.submitProgram("plot", "args: [\"${size}\"]\nunits: {parameters: {size: [small, large]}}")
	rows := g.submitProgram("rows", "args: [\"${unit}\"]\nunits: 64\nretries: 0\nmax_failures: unlimited")
	g.must("gridctl", "wait", plots)
	g.exits(3, "gridctl", "results", rows, "--wait", "--table", g.path("rows.csv"), "--rows", "--from", "result.csv")
	g.put(g.path("native", "job.yaml"), "name: needs-native\ncommand: echo ${unit}\nunits: 4\n")
	waiting := g.submit(g.path("native", "job.yaml"))
	browser.run(g, "pages.mjs", map[string]string{
		"job": id.String(), "later": "spoken-of-later", "plots": plots, "rows": rows, "joined": g.read("rows.csv"), "waiting": waiting.String(),
		"submitter": g.webLink(alice, id.String()), "operator": g.webLink(operator), "plain": g.webLink(alice),
	}, browserActions{
		"submit another job": func() string { return g.submit(g.job("spoken-of-later", 2, 1e6, "")).String() },
		"savings": func() (table string) {
			g.as(operator, func() { table = g.must("gridctl", "savings").stdout })
			return table
		},
		"count inspections": func() string {
			return fmt.Sprint(strings.Count(g.coordinator.log(), "an operator inspected a machine"))
		},
		"stop an agent": func() string { return g.agents[1].stop().String() },
	})
}

// TestBrowserBehindTLS uses the web UI through a proxy with TLS and HTTP/2, in two tabs, while the coordinator hangs and restarts.
func TestBrowserBehindTLS(t *testing.T) {
	browser := newBrowser(t)
	g := emptyGrid(t, patience)
	var backend atomic.Value // the address of the web UI, which changes with each start
	quiet := slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)
	proxy := httptest.NewUnstartedServer(&httputil.ReverseProxy{
		Rewrite:  func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", backend.Load().(string) },
		ErrorLog: quiet,
	})
	proxy.EnableHTTP2, proxy.Config.ErrorLog = true, quiet
	proxy.StartTLS()
	defer proxy.Close()
	defer proxy.CloseClientConnections()
	findBackend := func() string {
		all := regexp.MustCompile(`serving the web UI.* address=(\S+)`).FindAllStringSubmatch(g.coordinator.log(), -1)
		backend.Store(all[len(all)-1][1])
		return ""
	}
	signal := func(s syscall.Signal) func() string {
		return func() string {
			if err := g.coordinator.cmd.Process.Signal(s); err != nil {
				t.Error(err)
			}
			return ""
		}
	}
	g.coordinator.flags = append(g.coordinator.flags, "--page-url", proxy.URL)
	g.openPage(always)
	findBackend()
	g.submit(g.job("private-name", 1, 1, ""))
	browser.run(g, "outage.mjs", map[string]string{}, browserActions{
		"link": func() string { return g.webLink(alice) }, "operator's link": func() string { return g.webLink(operator) },
		"freeze": signal(syscall.SIGSTOP), "thaw": signal(syscall.SIGCONT),
		"stop": func() string { return g.coordinator.stop().String() },
		"start": func() string {
			g.coordinator.start()
			return findBackend()
		},
	})
}

// submitProgram builds a program of the web UI's test data, submits a job with it, and returns the job's ID.
func (g *grid) submitProgram(name, keys string) string {
	g.t.Helper()
	g.put(g.path(name, "job.yaml"), fmt.Sprintf("name: %s\nprogram: unit.wasm\n%s\n", name, keys))
	if err := goBuild([]string{"GOOS=wasip1", "GOARCH=wasm"}, "-o", g.path(name, "unit.wasm"), "./coordinator/internal/web/testdata/"+name); err != nil {
		g.t.Fatal(err)
	}
	return g.submit(g.path(name, "job.yaml")).String()
}

// plantHarvest writes forty days of an office into the accounts of a coordinator that has not run yet: PCs that are offered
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
	for at := now.Add(-40 * 24 * time.Hour); at.Before(now); at = at.Add(5 * time.Minute) {
		cores := 400
		if at.Weekday() != time.Saturday && at.Weekday() != time.Sunday && at.Hour() >= 8 && at.Hour() < 18 {
			cores = 40 + 5*at.Hour()
		}
		book.Saw(accounts.Look{Cores: cores, OfflineCores: 20 * int(now.Sub(at).Hours()/24)}, at)
		if at.Minute() >= 5 {
			continue // once an hour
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
