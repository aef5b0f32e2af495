package e2e_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/officemodel"
	"idlegrid/coordinator/internal/promtest"
	"idlegrid/jobs/testenv"
)

// TestDashboardsOfARealGrid draws the dashboards after one job on the default set-up, into the folder that PICTURES names.
// It is not parallel, because TestMonitoring needs the same port.
func TestDashboardsOfARealGrid(t *testing.T) {
	testenv.Nightly(t)
	promtest.Require(t, "npm", "chromium")
	const day = 24 * time.Hour
	if wait := time.Until(time.Now().Truncate(day).Add(day)); wait < patience {
		time.Sleep(wait) // The daily chart misses work that the coordinator learns of after that day has ended.
	}
	g := emptyGrid(t, patience)
	g.startWithMetrics()
	p := g.prometheus()
	g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
	g.addAgent(always)
	g.addAgent(always)
	g.addAgent(office)
	g.awaitEligible(3)
	g.must("gridctl", "wait", g.submit(g.job("work", 10, 200_000_000, "")).String())
	g.awaitAccounted()
	p.until("the PC reports its disturbances", `idlegrid_measuring_pcs{kind="late"} == 1`)
	p.until("the charts have a few points", "count_over_time(idlegrid_units_total[1h]) >= 5")
	p.awaitSavings("the job", p.query("harvest", "CPU-hours, 30 days"))
	want := g.harvested()

	// Harvest is drawn as shipped. The others get a time range that suits a grid of this age.
	dashboards := []string{filepath.Join(deployed, "grafana/dashboards/harvest.json")}
	for _, name := range []string{"pool.json", "jobs.json"} {
		text, err := os.ReadFile(filepath.Join(deployed, "grafana/dashboards", name))
		if err != nil {
			t.Fatal(err)
		}
		g.put(g.path(name), strings.Replace(string(text), "now-24h", "now-5m", 1))
		dashboards = append(dashboards, g.path(name))
	}
	pictures := cmp.Or(os.Getenv("PICTURES"), t.TempDir())
	p.Render(pictures, time.Now(), 15*time.Second, dashboards...)

	harvest := promtest.ReadReport(t, pictures, "harvest")
	for _, panel := range []string{"CPU-hours, 24 hours", "CPU-hours, 7 days", "CPU-hours, 30 days"} {
		if got := harvest.Value(t, panel, ""); math.Abs(got-want) > 1e-9 {
			t.Errorf("%s shows %v, and gridctl savings %v", panel, got, want)
		}
	}
	if got := harvest.Value(t, "Disturbances, 30 days", ""); got != 0 {
		t.Errorf("%v disturbances on a new grid", got)
	}
}

// TestHarvestedShareAgreesEverywhere compares the dashboard, the web UI and gridctl savings on the same accounts.
func TestHarvestedShareAgreesEverywhere(t *testing.T) {
	testenv.Slow(t)
	promtest.Require(t)
	t.Parallel()
	const name = "Share of idle time harvested"
	g := emptyGrid(t, patience)
	plantHarvest(t, filepath.Join(g.coordinator.state, accounts.File))
	g.coordinator.flags = append(g.coordinator.flags, "--metrics", "127.0.0.1:0")
	g.openPage()
	g.put(g.path("prometheus", "prometheus.yml"),
		fmt.Sprintf("scrape_configs: [{job_name: grid, scrape_interval: 3s, static_configs: [{targets: [%q]}]}]", g.coordinator.addresses().Metrics))
	p := &prometheus{promtest.Start(t, g.path("prometheus")), g, t}
	query := p.query("harvest", name+", 30 days")
	p.until("the accounts are scraped", query+" > 0")

	// The period moves on each full hour, so all readings must be from the same hour.
	if left := time.Until(time.Now().Truncate(time.Hour).Add(time.Hour)); left < 30*time.Second {
		time.Sleep(left)
	}
	p.until("a scrape in this hour", fmt.Sprint("timestamp(idlegrid_daytime_info) > ", time.Now().Truncate(time.Hour).Unix()))
	share := p.value(query)
	g.submitter = operator
	var savings struct{ Idle map[string]float64 }
	if err := json.Unmarshal([]byte(g.must("gridctl", "savings", "-o", "json").stdout), &savings); err != nil {
		t.Fatal(err)
	}
	if math.Abs(savings.Idle["harvested_share"]-share) > 1e-9 || savings.Idle["offline_core_hours"] == 0 {
		t.Errorf("the dashboard shows %v, and gridctl savings %v", share, savings.Idle)
	}
	_, page := g.browse(operator)("/harvest")
	for want, text := range map[string]string{
		fmt.Sprintf("%s: %.1f %%", name, 100*share):         g.must("gridctl", "savings").stdout,
		fmt.Sprintf("%s: <strong>%.1f %%", name, 100*share): page,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}

// checkModelledSeries fails the test if the modelled month has a series that the real programs do not export.
func (p *prometheus) checkModelledSeries(t *testing.T) {
	identify := func(labels map[string]string) string {
		for _, name := range []string{"instance", "submitter", "hours", "version"} { // Their values depend on the office.
			if labels[name] != "" {
				labels[name] = "*"
			}
		}
		return fmt.Sprint(labels)
	}
	var series []map[string]string
	p.Get("series", url.Values{"match[]": {`{job=~"idlegrid-.+"}`}}, &series)
	exported := map[string]bool{}
	for _, labels := range series {
		exported[identify(labels)] = true
	}
	synctest.Test(t, func(t *testing.T) {
		samples, err := officemodel.Run(t, nil).Scrape()
		if err != nil || len(samples) == 0 {
			t.Fatalf("%d modelled series, %v", len(samples), err)
		}
		for _, s := range samples {
			s.Labels["__name__"] = s.Name
			if id := identify(s.Labels); !exported[id] {
				t.Errorf("no program exports the modelled series %s", id)
			}
		}
	})
}
