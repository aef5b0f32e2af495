package officemodel

import (
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/testenv"
)

func TestMain(m *testing.M) {
	time.Local = time.UTC
	m.Run()
}

func TestTheMonthIsRepeatableAndUsesOnlyOfferedTime(t *testing.T) {
	testenv.Slow(t)
	var totals [2]ledger.Spend
	for run := range totals {
		synctest.Test(t, func(t *testing.T) {
			harvest, err := Run(t, nil).Book.Harvest(Start, End, func(jobs.KeyID, string) bool { return true })
			if err != nil {
				t.Fatal(err)
			}
			for _, hour := range harvest.Hours {
				totals[run].Add(hour.Spend)
				if hour.Total() > hour.CoreMic {
					t.Errorf("%s: %d µs were used, and only %d offered", hour.Begin, hour.Total(), hour.CoreMic)
				}
			}
		})
	}
	if totals[0] != totals[1] || totals[0].Total() == 0 {
		t.Errorf("two runs spent %v", totals)
	}
}
