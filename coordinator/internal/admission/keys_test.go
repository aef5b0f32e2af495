package admission

import "testing"

func TestConfigAmountsWithUnits(t *testing.T) {
	var c Config
	err := c.read([]byte("max_memory_mib: 1.5GB\nmax_timeout_minutes: 02:00:00\nmax_keep_days: 2 weeks\nprice_per_kwh: 0,25\n"))
	if err != nil || c.MaxMemoryMiB != 1536 || c.MaxTimeoutMinutes != 120 || c.MaxKeepDays != 14 || c.Costs.PricePerKWh != 0.25 {
		t.Errorf("got %+v, %v", c, err)
	}
	for _, text := range []string{"max_keep_days: 36h", "max_keep_days: 5 weeks", "max_keep_days: -24h", "max_keep_days:", "max_job_mib: 1h"} {
		if c.read([]byte(text)) == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}
