package operate

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"idlegrid/agent/peer/steward"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

// savingsView is what -o json has.
type savingsView struct {
	Since      time.Time    `json:"since"`
	Until      time.Time    `json:"until"`
	Submitters []savingsOf  `json:"submitters"` // by name
	Total      savingsOf    `json:"total"`
	Offered    *offeredView `json:"offered,omitempty"` // for operators
	// Idle is for operators.
	Idle *idleView `json:"idle,omitempty"`
	// NoJob is for operators, if PCs were kept awake for no job. Total includes it.
	NoJob    *savingsOf   `json:"no_job,omitempty"`
	Settings settingsView `json:"settings"`
}

// savingsOf is what the work of a submitter came to.
type savingsOf struct {
	Name       string             `json:"name"`
	Useful     float64            `json:"useful_cpu_hours"`
	Repeated   float64            `json:"repeated_cpu_hours"`
	Failed     float64            `json:"failed_cpu_hours"`
	Lost       float64            `json:"lost_cpu_hours"`
	Overhead   float64            `json:"overhead_cpu_hours"`
	Goodput    *float64           `json:"goodput"`        // useful of all; null: there was nothing
	Awake      float64            `json:"awake_pc_hours"` // wall time for which PCs were kept awake
	EnergyKWh  float64            `json:"energy_kwh"`
	EnergyCost float64            `json:"energy_cost"`
	CO2Kg      float64            `json:"co2_kg"`
	Elsewhere  []costs.Comparison `json:"elsewhere"` // by the prices of the settings
}

type offeredView struct {
	CoreHours    float64  `json:"core_hours"`
	UsedCPUHours float64  `json:"used_cpu_hours"`
	UsedShare    *float64 `json:"used_share"` // null: nothing was offered
}

// idleView is accounts.IdleTime in hours.
type idleView struct {
	CoreHours      float64 `json:"core_hours"`
	Harvested      float64 `json:"harvested_core_hours"`
	Wasted         float64 `json:"wasted_core_hours"`
	Unused         float64 `json:"unused_core_hours"`
	Offline        float64 `json:"offline_core_hours"`
	HarvestedShare float64 `json:"harvested_share"`
}

type settingsView struct {
	WattsPerCore    float64     `json:"watts_per_core"`
	PricePerKWh     float64     `json:"price_per_kwh"`
	CO2PerKWh       float64     `json:"co2_grams_per_kwh"`
	Currency        string      `json:"currency"`
	Prices          []priceView `json:"prices"`
	Shipped         []string    `json:"shipped"` // keys that are as in a new grid: nobody has set them
	WattsPerAwakePC float64     `json:"watts_per_awake_pc"`
}

type priceView struct {
	Name        string  `json:"name"`
	PerCoreHour float64 `json:"per_core_hour"`
	Date        string  `json:"date"`
}

// newSavingsView adds up what the coordinator says.
func newSavingsView(reply *gridv1.AccountsReply, since, until time.Time) (*savingsView, error) {
	s, err := costs.FromProto(reply.GetCosts())
	if err != nil {
		return nil, err
	}
	noJob := ledger.Spend{Awake: reply.GetPoolAwakeUs()}
	total := noJob
	people := map[string]ledger.Spend{}
	for _, row := range reply.GetRows() {
		by, err := jobs.KeyIDFromBytes(row.GetSubmitter())
		if err != nil {
			return nil, err
		}
		name, spend := accounts.Name(by, row.GetOwner()), steward.SpendFromProto(row.GetSpend())
		sum := people[name]
		sum.Add(spend)
		people[name] = sum
		total.Add(spend)
	}
	v := &savingsView{
		Since: since.Truncate(time.Second), Until: until.Truncate(time.Second), Submitters: []savingsOf{},
		Total: newSavingsOf("total", total, s), Settings: newSettingsView(s, reply.GetCosts()),
	}
	if noJob.Awake > 0 {
		v.NoJob = new(newSavingsOf("(no job)", noJob, s))
	}
	for name, spend := range people {
		v.Submitters = append(v.Submitters, newSavingsOf(name, spend, s))
	}
	slices.SortFunc(v.Submitters, func(x, y savingsOf) int { return strings.Compare(x.Name, y.Name) })
	if reply.GetOperator() {
		var us uint64
		for _, o := range reply.GetOffered() {
			us += o.GetCoreUs()
		}
		v.Offered = &offeredView{CoreHours: costs.Hours(us), UsedCPUHours: costs.Hours(total.Total()), UsedShare: share(total.Total(), us)}
	}
	if p := reply.GetIdle(); p != nil {
		t := accounts.IdleTime{Harvested: p.GetHarvestedUs(), Wasted: p.GetWastedUs(), Unused: p.GetUnusedUs(), Offline: p.GetOfflineUs()}
		v.Idle = &idleView{
			CoreHours: costs.Hours(t.Total()), Harvested: costs.Hours(t.Harvested), Wasted: costs.Hours(t.Wasted),
			Unused: costs.Hours(t.Unused), Offline: costs.Hours(t.Offline), HarvestedShare: t.HarvestedShare(),
		}
	}
	return v, nil
}

func newSavingsOf(name string, spent ledger.Spend, s costs.Settings) savingsOf {
	bill := s.Bill(spent)
	of := func(u ledger.Use) float64 { return costs.Hours(spent.CPU[u]) }
	return savingsOf{
		Name: name, Useful: of(ledger.UsefulCPU), Repeated: of(ledger.RepeatedCPU), Failed: of(ledger.FailedCPU), Lost: of(ledger.LostCPU),
		Overhead: of(ledger.OverheadCPU), Goodput: share(spent.CPU[ledger.UsefulCPU], spent.Total()),
		Awake: costs.Hours(spent.Awake), EnergyKWh: bill.KWh, EnergyCost: bill.Cost, CO2Kg: bill.CO2, Elsewhere: s.Compare(bill),
	}
}

func newSettingsView(s costs.Settings, p *gridv1.CostSettings) settingsView {
	v := settingsView{
		WattsPerCore: s.WattsPerCore, PricePerKWh: s.PricePerKWh, CO2PerKWh: s.CO2PerKWh, Currency: s.Currency, Prices: []priceView{},
		Shipped: append([]string{}, p.GetShipped()...), WattsPerAwakePC: p.GetWattsPerAwakePc(),
	}
	for _, price := range s.Prices {
		v.Prices = append(v.Prices, priceView(price))
	}
	return v
}

// payers returns the lines whose energy adds up to the total.
func (v *savingsView) payers() []savingsOf {
	lines := slices.Clone(v.Submitters)
	if v.NoJob != nil {
		lines = append(lines, *v.NoJob)
	}
	return lines
}

func share(part, of uint64) *float64 {
	if of == 0 {
		return nil
	}
	return new(float64(part) / float64(of))
}

// csv has a line for each payer, below the names of the columns. Columns are added behind those that there are, before those
// of prices, of which each of the settings has two.
func (v *savingsView) csv() [][]string {
	head := []string{
		"since", "until", "submitter", "useful_cpu_hours", "repeated_cpu_hours", "failed_cpu_hours", "lost_cpu_hours", "overhead_cpu_hours",
		"goodput", "energy_kwh", "energy_cost", "co2_kg", "currency",
	}
	for _, p := range v.Settings.Prices {
		head = append(head, "elsewhere_cost "+p.Name, "saved "+p.Name)
	}
	rows := [][]string{head}
	for _, s := range v.payers() {
		goodput := ""
		if s.Goodput != nil {
			goodput = plain(*s.Goodput)
		}
		row := []string{
			v.Since.UTC().Format(time.RFC3339), v.Until.UTC().Format(time.RFC3339), noFormula(s.Name),
			plain(s.Useful), plain(s.Repeated), plain(s.Failed), plain(s.Lost), plain(s.Overhead),
			goodput, plain(s.EnergyKWh), plain(s.EnergyCost), plain(s.CO2Kg), noFormula(v.Settings.Currency),
		}
		for _, e := range s.Elsewhere {
			row = append(row, plain(e.Cost), plain(e.Saved))
		}
		rows = append(rows, row)
	}
	return rows
}

// plain is a number for programs: six digits behind a point are CPU time to some milliseconds.
func plain(n float64) string { return strconv.FormatFloat(n, 'f', 6, 64) }

// noFormula keeps a spreadsheet from taking a text for a formula, which could run and send whatever is in the sheet.
func noFormula(s string) string {
	if s != "" && strings.ContainsRune("=+-@\t\r", rune(s[0])) {
		return "'" + s
	}
	return s
}
