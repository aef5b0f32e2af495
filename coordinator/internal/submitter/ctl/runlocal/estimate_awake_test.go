package runlocal

import (
	"math"
	"slices"
	"testing"
	"time"

	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/submitter/estimate"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestEstimateOfAwakeTime(t *testing.T) {
	s := &estimate.Sample{Units: 100}
	s.Add(jobs.Times{CPU: time.Hour, Wall: time.Hour}, 1)
	prices := costs.ToProto(costs.Settings{WattsPerCore: 10, WattsPerAwakePC: 20, PricePerKWh: 0.3, Currency: "EUR"}, costs.Settings{})
	for want, ratio := range map[string]*float64{
		"0.30 EUR (1.0 kWh), or more if PCs are kept awake for it":                                nil,
		"0.30 EUR (1.0 kWh), if no PC is kept awake for it, as in the last 7 days":                new(0.0),
		"0.45 EUR (1.5 kWh), with PCs kept awake for 25 PC-hours, at the rate of the last 7 days": new(0.25),
	} {
		var pool poolFacts
		if err := pool.readAccounts(&gridv1.AccountsReply{Costs: prices, AwakePerCpu: ratio}); err != nil {
			t.Fatal(err)
		}
		v := newEstimateView(&manifest.Manifest{Units: 100, Bundle: 1}, s, pool)
		if rows := v.data().Rows; v.CPUHours != 100 || !slices.Equal(rows[len(rows)-1], []string{"energy cost", want}) {
			t.Errorf("got %q, want %q", rows, want)
		}
	}
	for _, ratio := range []float64{-1, math.NaN(), math.Inf(1)} {
		if err := new(poolFacts).readAccounts(&gridv1.AccountsReply{Costs: prices, AwakePerCpu: &ratio}); jobs.KindOf(err) != jobs.Invalid {
			t.Errorf("a ratio of %v: %v", ratio, err)
		}
	}
}
