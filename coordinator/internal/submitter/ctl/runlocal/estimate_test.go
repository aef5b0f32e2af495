package runlocal

import (
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/submitter/estimate"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestEstimateArithmetic(t *testing.T) {
	s := &estimate.Sample{Units: 1000}
	for _, n := range []uint64{5, 7, 6} {
		d := time.Duration(n) * time.Minute
		s.Add(jobs.Times{CPU: d, Wall: d}, n<<20)
	}
	prices := costs.Settings{WattsPerCore: 10, PricePerKWh: 0.3, Currency: "EUR", Prices: []costs.Price{{Name: "cloud", PerCoreHour: 0.05}}}
	v := newEstimateView(&manifest.Manifest{Units: 1000, Bundle: 1, Memory: 64 << 20}, s, poolFacts{slots: 40, prices: prices})
	for i, want := range []string{"3 of 1000 units; the longest took 7.0 min", "100 ± 42 %", "7 MiB", "2.5 hours on 40 cores", "0.30 EUR (1.0 kWh)", "5.0 EUR"} {
		if row := v.data().Rows[i]; !strings.HasPrefix(row[1], want) {
			t.Errorf("got %q, want %q", row, want)
		}
	}
}
