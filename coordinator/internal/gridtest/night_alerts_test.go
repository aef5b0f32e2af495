package gridtest_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/promtest"
	"idlegrid/jobs/testenv"
)

const (
	// scrapeEvery is no divisor of the PCs' wake timers, so that some scrapes see a PC that checks for work.
	scrapeEvery = 110 * time.Second
	// alertNight is longer than any alert waits.
	alertNight   = 3*time.Hour + 30*time.Minute
	monitoredPCs = 6
)

// monitoredOffice is an office whose coordinator is scraped.
type monitoredOffice struct {
	*nightOffice
	firstScrape time.Time
	scrapes     []map[string]float64
}

// monitor lets time pass and records the metrics.
func (o *monitoredOffice) monitor(duration time.Duration) {
	if o.scrapes == nil {
		o.firstScrape = time.Now()
	}
	for range duration / scrapeEvery {
		o.scrapes = append(o.scrapes, o.Scrape())
		time.Sleep(scrapeEvery)
	}
}

// inputSeries returns the recorded metrics in promtool's format, whose clock starts at zero.
func (o *monitoredOffice) inputSeries() []map[string]string {
	const job = `job="idlegrid-coordinator"`
	all := []map[string]string{{"series": "up{" + job + "}", "values": fmt.Sprintf("1x%d", len(o.scrapes))}}
	for series := range o.scrapes[len(o.scrapes)-1] {
		name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
		if strings.HasPrefix(name, "idlegrid_state_disk_") { // The disk is not simulated.
			continue
		}
		values := slices.Repeat([]string{"_"}, len(o.scrapes))
		for i, scrape := range o.scrapes {
			value, found := scrape[series]
			if strings.HasSuffix(name, "_timestamp_seconds") {
				value -= float64(o.firstScrape.Unix())
			}
			if found {
				values[i] = fmt.Sprintf("%f", value)
			}
		}
		all = append(all, map[string]string{"series": name + "{" + job + "," + labels + "}", "values": strings.Join(values, " ")})
	}
	return all
}

// expectAlerts runs a simulation, and has promtool check that the shipped rules fire exactly the named alerts in its course.
func expectAlerts(t *testing.T, simulate func(*monitoredOffice), alerts ...string) {
	t.Helper()
	gridtest.Long(t)
	promtest.Require(t)
	t.Parallel()
	var o monitoredOffice
	synctest.Test(t, func(t *testing.T) {
		o.nightOffice = &nightOffice{Grid: gridtest.New(t)}
		o.RestartWithMetrics()
		simulate(&o)
	})
	rules, err := filepath.Abs("../../../deploy/prometheus/rules/*.yml")
	if err != nil {
		t.Fatal(err)
	}
	type object = map[string]any
	var fired []object
	for _, name := range alerts {
		fired = append(fired, object{"labels": fmt.Sprintf("{alertname=%q}", name), "value": 1})
	}
	check := object{
		"expr":      `group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[7d]))`,
		"eval_time": (time.Duration(len(o.scrapes)-1) * scrapeEvery).String(), "exp_samples": fired,
	}
	promtest.CheckRules(t, object{
		"rule_files": []string{rules}, "evaluation_interval": scrapeEvery.String(),
		"group_eval_order": []string{"idlegrid-counters", "idlegrid-hours", "idlegrid"},
		"tests":            []object{{"interval": scrapeEvery.String(), "input_series": o.inputSeries(), "promql_expr_test": []object{check}}},
	})
}

// officeSetUp describes an office of monitoredPCs.
type officeSetUp struct {
	policy    string
	storeOnly bool
	servers   int // always-on agents with cores
	stayOn    int // PCs that never sleep
}

// evening starts the office, finishes a job, and lets the PCs fall asleep. It then submits a job for a group of two sleeping PCs.
func (o *monitoredOffice) evening(s officeSetUp) {
	if s.storeOnly {
		o.addStoringAgent()
	}
	for range s.servers {
		o.Add(peer.AlwaysOn).Start()
	}
	o.addPCs(monitoredPCs-s.stayOn, homeSubnet, s.policy)
	for range s.stayOn {
		o.addPC(peer.Office, homeSubnet, s.policy, func(m *gridtest.Machine) { m.Power = nil })
	}
	o.AwaitPool(len(o.Agents))
	changeGroup(o.Grid, true, o.pcs[:2]...)
	for _, pc := range o.pcs {
		pc.Owner.Types(false)
	}
	finished := o.submit(60, 30*time.Second)
	o.monitor(sleepAfter)
	o.awaitRuns(finished, 0)
	o.submit(36, 2*time.Minute) // Sleep interrupts it, unless the policy keeps the PCs awake.
	o.monitor(15 * time.Minute)
	submitToGroup(o.Grid, 4)
}

// quietNight checks that a night is neither an alert nor a problem in gridcoordinator status.
func quietNight(t *testing.T, s officeSetUp) {
	expectAlerts(t, func(o *monitoredOffice) {
		o.evening(s)
		o.monitor(alertNight)
		asleep := float64(monitoredPCs - s.stayOn)
		o.until(5*time.Minute, "the sleeping PCs count as offline", func() bool { return o.Scrape()["idlegrid_offline_pcs"] == asleep })
		for _, problem := range statusOf(t, o.Coordinator).GetCoordinator().GetProblems() {
			if !strings.Contains(problem, "root-key.pem") {
				o.T.Error("status reports:", problem)
			}
		}
	})
}

func TestAlertsAreQuietInRecommendedOffice(t *testing.T) {
	testenv.Slow(t)
	quietNight(t, officeSetUp{policy: wakePolicy, storeOnly: true})
}

func TestAlertsAreQuietInOtherOffices(t *testing.T) {
	testenv.Nightly(t)
	for name, s := range map[string]officeSetUp{
		"only PCs":                    {},
		"only PCs, wake":              {policy: wakePolicy},
		"only PCs, two stay on":       {stayOn: 2},
		"store-only":                  {storeOnly: true},
		"store-only, one PC stays on": {storeOnly: true, stayOn: 1},
		"two servers":                 {servers: 2},
		"two servers, wake":           {servers: 2, policy: wakePolicy},
	} {
		t.Run(name, func(t *testing.T) { quietNight(t, s) })
	}
}

func TestAlertsAreQuietOverLongWeekend(t *testing.T) {
	testenv.Nightly(t)
	expectAlerts(t, func(o *monitoredOffice) {
		o.evening(officeSetUp{storeOnly: true})
		o.monitor(86 * time.Hour)
		for _, pc := range o.pcs[1:] { // One owner is on holiday.
			pc.Owner.Types(true)
		}
		o.monitor(alertNight)
	})
}

func TestAlertsFireAtNightForStoppedServer(t *testing.T) {
	testenv.Slow(t)
	expectAlerts(t, func(o *monitoredOffice) {
		o.evening(officeSetUp{storeOnly: true})
		o.Agents[0].Stop()
		o.monitor(90 * time.Minute)
	}, "IdlegridFewAlwaysOnAgents")
}

func TestAlertsFireAtNightForResultsThatServerLacks(t *testing.T) {
	testenv.Nightly(t)
	expectAlerts(t, func(o *monitoredOffice) {
		full := o.Add(peer.AlwaysOn)
		full.StoreOnly, full.Quota = true, 1
		full.Start()
		o.evening(officeSetUp{})
		o.monitor(90 * time.Minute)
	}, "IdlegridBlobsWithoutCopy")
}
