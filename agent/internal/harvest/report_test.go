package harvest

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// stopLate lets the owner return while work takes a second to stop, and waits until the figures are saved.
func (b *bench) stopLate() {
	b.stopped = time.Second
	b.Working(true)
	time.Sleep(6 * time.Minute)
	b.signals.key(true)
	time.Sleep(2 * time.Second)
	b.Working(false)
	time.Sleep(saveEvery + time.Minute)
}

func TestDisturbancesAreReportedAfterMidnight(t *testing.T) {
	for name, file := range map[string]string{
		"a new PC":       `{}`,
		"an upgraded PC": `{"disturbed": {"late": 7}, "day": "1999-12-20", "before": {"disturbed": {"late": 5}}}`,
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, figuresFile), []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(time.Date(2000, 1, 3, 9, 0, 0, 0, time.Local)))
			b := start(t, dir, true)
			expect := func(when string, total, acknowledged uint64) []DisturbanceCount {
				report := b.DisturbanceReport(time.Now())
				if want := (DisturbanceCount{Late, total, acknowledged}); report[0] != want {
					t.Errorf("%s, %s: got %v, want %v", name, when, report[0], want)
				}
				return report
			}
			expect("at the start", 0, 0)
			b.stopLate()
			b.Acknowledge(expect("on the same day", 0, 0))
			b.stop()
			time.Sleep(24 * time.Hour)
			b = start(t, dir, true)
			b.stopLate()
			b.Acknowledge(expect("on the next day", 1, 0))
			b.stop()
			b = start(t, dir, true)
			expect("after a restart", 1, 1)
			b.stop()
		})
	}
}

func TestOnlyMeasuredDisturbancesAreReported(t *testing.T) {
	for _, test := range []struct {
		signals Signals
		kinds   int
	}{{nil, 0}, {&fakeSignals{blind: true}, 1}, {&fakeSignals{}, 3}} {
		state, err := os.OpenRoot(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer state.Close()
		h, err := New(Options{State: state, Signals: test.signals})
		if err != nil {
			t.Fatal(err)
		}
		if report := h.DisturbanceReport(time.Now()); len(report) != test.kinds {
			t.Errorf("got %v, want %d kinds", report, test.kinds)
		}
	}
}
