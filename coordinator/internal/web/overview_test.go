package web

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
)

func TestOverview(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(30*24*time.Hour + 90*time.Minute) // 31 January, 01:30
		f := some()
		f.spenders = make([]jobs.KeyID, 32*24) // ten CPU-hours in each hour, back into December
		f.spenders[0], f.spenders[5] = alice, alice
		p := newPage(t, f, func(o *Options) {
			o.Grid.Costs = costs.Settings{WattsPerCore: 100, PricePerKWh: 1, Currency: "EUR", Prices: []costs.Price{{Name: hostile, PerCoreHour: 1}}}
		})
		logIn(t, p, operator()).sees("/", []string{
			"today</dt><dd>20.00<", "CPU-hours, 30 days</dt><dd>7\u202f200.00<", "Saved, 30 days</dt><dd>6\u202f264.00 ",
			"Machines working</dt><dd>3<", "Cores working</dt><dd>16<", "the disk is full", "has 10 failed units", "bobs</a> is waiting", "data-offered",
		}, "<script>alert", "finished")
		logIn(t, p, submitter()).sees("/", []string{
			"today</dt><dd>10.00<", "CPU-hours, 30 days</dt><dd>20.00<", "<dd>17.40 ", "has 10 failed units",
		}, "<script>alert", "bobs", "the disk is full", "data-offered")
	})
}

func TestOverviewShowsProblemsAsText(t *testing.T) {
	p := newPage(t, &fakeGrid{}, func(o *Options) { o.Grid.Problems = func() []string { return []string{"pc-7 is faulty: " + hostile} } })
	logIn(t, p, operator()).sees("/", []string{"pc-7 is faulty", "&lt;script&gt;"}, "<script>alert")
	logIn(t, p, submitter()).sees("/", []string{"None."}, "pc-7")
}

func TestOverviewOfANewGrid(t *testing.T) {
	logIn(t, newPage(t, &fakeGrid{}, nil), submitter()).sees("/", []string{"today</dt><dd>0.00<", "has no prices", "No job of yours is running", "None."}, "data-used")
}

func TestChartStartsWithTheGrid(t *testing.T) {
	now := time.Date(2026, 11, 27, 10, 30, 0, 0, time.UTC)
	for age, want := range map[int]string{
		0: "1 days, 1 by hour from Fri 10:00", 12: "2 days, 13 by hour from Thu 22:00", 72: "4 days, 4 by day from Tue 24 Nov",
		27 * 24: "28 days, 28 by day from Sat 31 Oct",
	} {
		first := accounts.Hour{Begin: now.Truncate(time.Hour).Add(-time.Duration(age) * time.Hour), Spend: spent(3, 0, 0)}
		v := harvestOf(accounts.Harvest{Hours: []accounts.Hour{first}}, now, true)
		got := fmt.Sprintf("%d days, %d by %s from %s", len(v.Days), len(v.Bars), v.BarUnit, v.Bars[0].Name)
		if got != want || v.Bars[0].Useful() != 3*hourMic {
			t.Errorf("%s, starting with %d µs; expected %s", got, v.Bars[0].Useful(), want)
		}
	}
}

func TestJobPageExplainsWaiting(t *testing.T) {
	f := some()
	b, d := logIn(t, newPage(t, f, nil), submitter()), f.details
	path := "/jobs/" + d.ID.String()
	d.Reasons = []why.Reason{{Code: "none", Agents: 3}}
	b.sees(path, []string{"<summary>Details"}, `id="why"`)
	d.Reasons = append(d.Reasons, why.Reason{Code: "memory", Agents: 7, Text: hostile, Remedy: "lower memory"})
	b.sees(path, []string{"Why not all agents run it", "7 agents", "lower memory"}, "<script>alert")
	d.Agents = 0
	b.sees(path, []string{"Why it is waiting", "7 agents", "none has taken a unit"})
	d.Agents, d.Reasons = 2, []why.Reason{{Code: "none", Agents: 3}, {Code: "installing", Agents: 2, Text: "installing packages"}}
	b.sees(path, []string{"Why it is waiting", "installing packages"}, "Running on", "none has taken a unit")
	d.Agents = 0
	d.Reasons = nil
	b.sees(path, []string{"No agent is online"})
	d.State, d.FailureLimit = Held, true
	b.sees(path, []string{"held because too many units failed", "gridctl release"}, "No agent is online")
}
