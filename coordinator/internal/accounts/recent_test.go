package accounts

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs/ledger"
)

// gauges returns the recent gauges by their label values, which are in the order of the label names.
func (h *hand) gauges() map[string]float64 {
	h.t.Helper()
	r := prometheus.NewPedanticRegistry()
	r.MustRegister(recent{h.Book, func() time.Time { return h.now }})
	families, err := r.Gather()
	if err != nil {
		h.t.Fatal(err)
	}
	values := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			var labels []string
			for _, l := range m.GetLabel() {
				labels = append(labels, l.GetValue())
			}
			values[strings.Join(labels, " ")] = m.GetGauge().GetValue()
		}
	}
	return values
}

func TestRecentWindows(t *testing.T) {
	h := newHand(t)
	live := map[*records.Job][]ledger.HourSpend{newJob(1, key(1), time.Hour): slices.Concat(
		at(-31*24, 32, 0, 0), at(-8*24, 16, 0, 0), at(-25, 8, 0, 0), at(-13, 4, 0, 0), at(-12, 2, 0, 0), at(0, 1, 0, 5),
	)}
	expect := func(when string) {
		t.Helper()
		got := h.gauges()
		for labels, want := range map[string]float64{
			"wasm useful 1h": 1, "wasm useful today": 3, "wasm useful 1d": 7, "wasm useful 7d": 15, "wasm useful 30d": 31,
			"wasm lost 1d": 5, "alice useful 30d": 31, "1d": 2 * settleNew.Seconds(),
		} {
			if got[labels] != want {
				t.Errorf("%s: %s is %v, expected %v", when, labels, got[labels], want)
			}
		}
	}
	for _, when := range []string{"without a file", "after a wipe"} {
		h.see(time.Second, 0, nil)
		if got := h.gauges(); len(got) > 0 {
			t.Errorf("%s: exported before the jobs are back: %v", when, got)
		}
		h.see(settleNew, 2, live)
		expect(when)
		h.save(h.now)
		h.restart()
		h.see(time.Second, 0, nil)
		expect(when + ", restarted")
		if h.Book.o.Submitters = false; h.gauges()["alice useful 30d"] != 0 {
			t.Error("submitters are named without metrics_submitters")
		}
		if err := h.Close(); err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(h.o.Path); err != nil {
			t.Fatal(err)
		}
		h.start()
	}
}
