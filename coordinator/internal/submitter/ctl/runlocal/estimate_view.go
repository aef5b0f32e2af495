package runlocal

import (
	"fmt"
	"math"
	"strconv"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/estimate"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
)

// estimateView is the output of estimate in JSON.
type estimateView struct {
	Name           string             `json:"name"`
	Units          uint64             `json:"units"`
	Sampled        uint64             `json:"sampled_units"`
	CPUHours       float64            `json:"cpu_hours"`
	Margin         *float64           `json:"cpu_hours_margin"` // a fraction of cpu_hours; null: unknown
	LongestSeconds float64            `json:"longest_unit_seconds"`
	PeakMemory     uint64             `json:"peak_memory_bytes"`
	MemoryLimit    uint64             `json:"memory_limit_bytes"`
	PoolCores      int                `json:"pool_cores"`
	FinishSeconds  *float64           `json:"finish_seconds"` // null: no cores are known
	EnergyKWh      float64            `json:"energy_kwh"`
	EnergyCost     float64            `json:"energy_cost"`
	Elsewhere      []costs.Comparison `json:"elsewhere"`
	Currency       string             `json:"currency"`
	DefaultPrices  bool               `json:"default_prices"` // the coordinator could not be asked
	// AwakeHours is the expected time for which PCs are kept awake, which the energy includes; null: unknown, and not included.
	AwakeHours *float64 `json:"awake_pc_hours"`

	memoryLimit string
}

func newEstimateView(m *manifest.Manifest, s *estimate.Sample, pool poolFacts) *estimateView {
	var spend ledger.Spend
	spend.CPU[ledger.UsefulCPU] = uint64(s.CPUSeconds() * 1e6)
	if pool.awakePerCPU != nil {
		spend.Awake = uint64(s.CPUSeconds() * 1e6 * *pool.awakePerCPU)
	}
	bill := pool.prices.Bill(spend)
	v := &estimateView{
		Name: m.Name, Units: m.Units, Sampled: s.Count, CPUHours: costs.Hours(spend.CPU[ledger.UsefulCPU]), LongestSeconds: s.Longest.Seconds(),
		PeakMemory: s.PeakMemory, MemoryLimit: m.Memory, memoryLimit: jobview.MemoryLimitText(m), PoolCores: pool.slots * m.UnitCores(),
		EnergyKWh: bill.KWh, EnergyCost: bill.Cost, Elsewhere: pool.prices.Compare(bill),
		Currency: pool.prices.Currency, DefaultPrices: pool.pricesAreDefaults,
	}
	if pool.awakePerCPU != nil {
		v.AwakeHours = new(costs.Hours(spend.Awake))
	}
	if margin, known := s.Margin(); known {
		v.Margin = &margin
	}
	if pool.slots > 0 {
		v.FinishSeconds = new(s.FinishSeconds(pool.slots, m.Bundle))
	}
	return v
}

func (v *estimateView) data() console.Data {
	cpu, finish := roughly(v.CPUHours), "unknown: no cores are known to be offered now; --pool-cores N assumes a pool"
	if v.Margin != nil && v.Sampled < v.Units {
		cpu += fmt.Sprintf(" ± %.0f %%", math.Ceil(*v.Margin*100))
	}
	if v.FinishSeconds != nil {
		finish = fmt.Sprintf("%s on %s, if all of them run this job", roughDuration(*v.FinishSeconds), program.Count(v.PoolCores, "core"))
	}
	rows := [][]string{
		{"sample", fmt.Sprintf("%d of %s; the longest took %s", v.Sampled, program.Count(v.Units, "unit"), roughDuration(v.LongestSeconds))},
		{"CPU-hours", cpu},
		{"peak memory", fmt.Sprintf("%s per unit; the limit is %s", console.Bytes(v.PeakMemory), v.memoryLimit)},
		{"finish time", finish},
		{"energy cost", fmt.Sprintf("%s %s (%s kWh), %s", roughly(v.EnergyCost), v.Currency, roughly(v.EnergyKWh), v.awakeAssumption())},
	}
	for _, e := range v.Elsewhere {
		rows = append(rows, []string{"cloud price", fmt.Sprintf("%s %s (%s)", roughly(e.Cost), v.Currency, e.Name)})
	}
	return console.Data{Value: v, Rows: rows, Names: []string{v.Name}}
}

func (v *estimateView) awakeAssumption() string {
	switch {
	case v.AwakeHours == nil:
		return "or more if PCs are kept awake for it"
	case *v.AwakeHours == 0:
		return "if no PC is kept awake for it, as in the last 7 days"
	}
	return fmt.Sprintf("with PCs kept awake for %s PC-hours, at the rate of the last 7 days", roughly(*v.AwakeHours))
}

// roughly formats a number with at least two significant digits and no exponent.
func roughly(n float64) string {
	if n <= 0 {
		return "0"
	}
	return strconv.FormatFloat(n, 'f', max(0, 1-int(math.Floor(math.Log10(n)))), 64)
}

func roughDuration(seconds float64) string {
	switch minutes, hours := seconds/60, seconds/3600; {
	case minutes < 2:
		return roughly(seconds) + " s"
	case hours < 2:
		return roughly(minutes) + " min"
	case hours < 48:
		return roughly(hours) + " hours"
	default:
		return roughly(hours/24) + " days"
	}
}
