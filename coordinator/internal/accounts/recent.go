package accounts

import (
	"errors"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

var (
	recentCPU = prometheus.NewDesc("idlegrid_recent_cpu_seconds",
		"CPU time in a window that ends now, as gridctl savings --since reports it. The window today starts at midnight UTC.",
		[]string{"window", "use", "runtime"}, nil)
	recentOffered = prometheus.NewDesc("idlegrid_recent_offered_core_seconds",
		"Core time that agents offered in the window, while the coordinator was running.", []string{"window"}, nil)
	recentAwake = prometheus.NewDesc("idlegrid_recent_awake_seconds",
		"Time for which the grid kept PCs awake in the window, added over all PCs. It is not CPU time.", []string{"window", "charged_to"}, nil)
	recentIdle = prometheus.NewDesc("idlegrid_recent_idle_core_seconds",
		"The pool's idle core time in the window, by day and night. The states add up to all of it.", []string{"window", "period", "state"}, nil)
	recentDisturbances = prometheus.NewDesc("idlegrid_recent_owner_disturbances",
		"Disturbances of owners that PCs reported in the window. PCs report them after midnight. Updated hourly.", []string{"window", "kind"}, nil)
	officeHours = prometheus.NewDesc("idlegrid_daytime_info",
		"Always 1. The label names the hours that count as day, in the coordinator's time zone.", []string{"hours"}, nil)
	recentSubmitter = prometheus.NewDesc("idlegrid_recent_submitter_cpu_seconds",
		"CPU time in the window for the top 100 submitters, and for all others together. Needs metrics_submitters.",
		[]string{"window", "submitter", "use"}, nil)
)

// DefaultPeriod is the period of the figures in Grafana, the web UI and gridctl savings. It ends now.
const DefaultPeriod = 30 * day * time.Hour

// longestWindow is the label of DefaultPeriod, which is the only window that is also exported by submitter.
const longestWindow = "30d"

// windowStarts returns the start of each window by its label.
func windowStarts(now time.Time) map[string]time.Time {
	const oneDay = day * time.Hour
	return map[string]time.Time{
		"1h": now.Add(-time.Hour), "today": now.Truncate(oneDay), "1d": now.Add(-oneDay), "7d": now.Add(-7 * oneDay),
		longestWindow: now.Add(-DefaultPeriod),
	}
}

// Recent returns a collector of gauges that sum the book over recent windows. Unlike counters they need no earlier sample,
// so they are right from the first scrape.
func (b *Book) Recent() prometheus.Collector { return recent{b, time.Now} }

type recent struct {
	book *Book
	now  func() time.Time
}

// Describe implements prometheus.Collector.
func (recent) Describe(ch chan<- *prometheus.Desc) {
	ch <- recentCPU
	ch <- recentOffered
	ch <- recentAwake
	ch <- recentIdle
	ch <- recentDisturbances
	ch <- officeHours
	ch <- recentSubmitter
}

// Collect implements prometheus.Collector. It exports nothing while live jobs may still be missing from the book.
func (r recent) Collect(ch chan<- prometheus.Metric) {
	r.book.mu.Lock()
	defer r.book.mu.Unlock()
	if !r.book.ready {
		return
	}
	now := r.now()
	ch <- prometheus.MustNewConstMetric(officeHours, prometheus.GaugeValue, 1, describeOfficeHours(now))
	until := momentOf(record.HourOf(now) + 1).In(now.Location())
	for window, since := range windowStarts(now) {
		if err := errors.Join(r.collectTimes(ch, window, since, until), r.collectDisturbances(ch, window, since, until)); err != nil {
			ch <- prometheus.NewInvalidMetric(recentCPU, err)
		}
	}
}

func (r recent) collectDisturbances(ch chan<- prometheus.Metric, window string, since, until time.Time) error {
	for kind, sums := range r.book.disturbances {
		count, err := sums.sum(r.book.db, since, until)
		if err != nil {
			return err
		}
		ch <- prometheus.MustNewConstMetric(recentDisturbances, prometheus.GaugeValue, float64(count), window, kind)
	}
	return nil
}

func (r recent) collectTimes(ch chan<- prometheus.Metric, window string, since, until time.Time) error {
	// An idle runtime reports zero: a series that disappeared would look like a coordinator that is down.
	runtimes := map[string]ledger.Spend{manifest.RuntimeWasm: {}, manifest.RuntimeNative: {}}
	people := map[string]ledger.Spend{}
	var jobsAwake uint64
	idle, err := r.book.idleCapacity(since, until)
	if err != nil {
		return err
	}
	err = r.book.spent(since, until, func(jobs.KeyID, string) bool { return true }, func(hour uint32, w whose, owner string, s ledger.Spend) error {
		addSpend(runtimes, w.runtime, s)
		addSpend(people, Name(w.submitter, owner), s)
		jobsAwake += s.Awake
		idle.at(hour).spent.Add(s)
		return nil
	})
	if err != nil {
		return err
	}
	poolAwake, err := r.book.poolAwake.sum(r.book.db, since, until)
	if err != nil {
		return err
	}
	gauge := func(desc *prometheus.Desc, us uint64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(us)/micro, append([]string{window}, labels...)...)
	}
	gauge(recentOffered, idle.day.offered+idle.night.offered)
	for period, t := range map[string]IdleTime{"day": idle.day.states(), "night": idle.night.states()} {
		for state, us := range map[string]uint64{"harvested": t.Harvested, "wasted": t.Wasted, "unused": t.Unused, "offline": t.Offline} {
			gauge(recentIdle, us, period, state)
		}
	}
	gauge(recentAwake, jobsAwake, chargedToJobs)
	gauge(recentAwake, poolAwake, chargedToPool)
	for runtime, spend := range runtimes {
		for use, us := range spend.CPU {
			gauge(recentCPU, us, ledger.Use(use).String(), runtime)
		}
	}
	if window == longestWindow && r.book.o.Submitters {
		top := map[series]uint64{}
		bySubmitter(people, top)
		for s, us := range top {
			gauge(recentSubmitter, us, strings.Split(string(s), "\x00")[1:]...)
		}
	}
	return nil
}

func addSpend(sums map[string]ledger.Spend, key string, s ledger.Spend) {
	sum := sums[key]
	sum.Add(s)
	sums[key] = sum
}
