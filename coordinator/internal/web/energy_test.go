package web

import (
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// A submitter pays for the awake time of their own jobs. An operator also sees the time that belongs to no job.
func TestEnergyIncludesAwakeTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(12*time.Hour + 30*time.Minute)
		hour := accounts.Hour{Begin: time.Now().Truncate(time.Hour), Spend: spent(100, 0, 0), PoolAwake: 50 * hourMic}
		hour.Awake = 25 * hourMic
		p := newPage(t, some(), func(o *Options) {
			o.Grid.Costs = costs.Settings{
				WattsPerCore: 10, WattsPerAwakePC: 40, PricePerKWh: 1, Currency: "EUR", Prices: []costs.Price{{Name: "cloud", PerCoreHour: 1}},
			}
			o.Grid.Harvest = func(time.Time, time.Time, func(jobs.KeyID, string) bool) (accounts.Harvest, error) {
				return accounts.Harvest{Hours: []accounts.Hour{hour}}, nil
			}
		})
		s, o := logIn(t, p, submitter()), logIn(t, p, operator())
		s.sees("/harvest", []string{"<dd>100.00 CPU-hours</dd>", "<dd>100.0 %</dd>", "<dd>25.00 PC-hours</dd>", "<dd>2.00 kWh</dd>"})
		s.sees("/", []string{"<dd>98.00 <span"})
		o.sees("/harvest", []string{"<dd>100.00 CPU-hours</dd>", "<dd>75.00 PC-hours</dd>", "<dd>4.00 kWh</dd>", "Saved 96.00 EUR"})
		o.sees("/", []string{"<dd>96.00 <span"})

		hour.Spend = ledger.Spend{}
		time.Sleep(2 * harvestLife)
		s.sees("/harvest", []string{"Nothing of yours"}, "awake")
		o.sees("/harvest", []string{"kept PCs awake for 50.00 PC-hours, which used 2.00 kWh"})
		o.sees("/", []string{"<dd>-2.00 <span"})
	})
}
