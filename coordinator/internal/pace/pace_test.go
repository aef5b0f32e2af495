package pace

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const second, minute, hour = time.Second, time.Minute, time.Hour

// office simulates a job that is observed every second.
type office struct {
	units, reused, cores int
	unit, spread         time.Duration // A unit takes up to spread longer.
	install, attach      time.Duration
	changeAt, changeFor  time.Duration // During this time, only changedCores work.
	changedCores         int
	lastHangs            bool
}

// run returns the estimate at a time, and how long the job really took from then.
func (o office) run(at time.Duration) (estimate, actual time.Duration) {
	var p Pace
	var started []time.Duration // the remaining time of each
	random, queued := rand.New(rand.NewPCG(1, 2)), o.units
	for t := time.Duration(0); queued+len(started) > 0; t += second {
		cores := o.cores
		if t >= o.changeAt && t < o.changeAt+o.changeFor {
			cores = o.changedCores
		}
		for ; len(started) < cores && queued > 0; queued-- {
			started = append(started, max(0, o.install-t)+o.unit+time.Duration(random.Float64()*float64(o.spread)))
			if queued == 1 && o.lastHangs {
				started[len(started)-1] = hour
			}
		}
		running, open := min(cores, len(started)), queued+len(started)
		if now := time.Unix(1000, 0).Add(t); t >= o.attach && t <= at {
			p.Add(now, Progress{Done: uint64(o.reused + o.units - open), Open: uint64(open), Running: uint64(running)})
			estimate = p.Estimate(now).Left
		}
		for i := range running {
			started[i] -= second
		}
		started, actual = slices.DeleteFunc(started, func(left time.Duration) bool { return left <= 0 }), t-at
	}
	return estimate, actual
}

func TestEstimate(t *testing.T) {
	type times = []time.Duration
	for name, test := range map[string]struct {
		office      office
		none, right times
	}{
		"installation": {office{units: 200, cores: 4, unit: 5 * second, install: 3 * minute}, times{minute, 186 * second}, times{200 * second, 6 * minute}},
		"waves": {
			office{units: 90, cores: 20, unit: 2 * hour, spread: 5 * minute},
			times{hour, 124 * minute, 3 * hour},
			times{245 * minute, 250 * minute, 5 * hour, 7 * hour, 9 * hour},
		},
		"uneven units":     {office{units: 2000, cores: 50, unit: minute, spread: 10 * minute}, times{3 * minute}, times{30 * minute, hour, 3 * hour}},
		"fewer than cores": {office{units: 30, cores: 50, unit: hour, spread: hour}, times{70 * minute, 110 * minute}, nil},
		"reused results":   {office{units: 100, reused: 9000, cores: 2, unit: minute}, times{90 * second}, times{5 * minute}},
		"attached later":   {office{units: 100, cores: 2, unit: minute, attach: 20 * minute}, times{21 * minute}, times{25 * minute}},
		"last unit hangs":  {office{units: 40, cores: 4, unit: minute, lastHangs: true}, times{11 * minute, 50 * minute}, nil},
		"a night without PCs": {
			office{units: 200, cores: 4, unit: 10 * minute, changeAt: 65 * minute, changeFor: 12 * hour},
			times{66 * minute, 12 * hour},
			times{13*hour + 6*minute, 14 * hour},
		},
		"owners return": {
			office{units: 1000, cores: 40, unit: minute, changeAt: 10 * minute, changeFor: day, changedCores: 4},
			times{11 * minute},
			times{35 * minute},
		},
		"owners leave": {
			office{units: 2000, cores: 4, unit: minute, changeAt: 10 * minute, changeFor: day, changedCores: 40},
			times{630 * second},
			times{13 * minute},
		},
	} {
		for _, at := range test.none {
			if got, _ := test.office.run(at); got != 0 {
				t.Errorf("%s, after %v: %v left, want no estimate", name, at, got)
			}
		}
		for _, at := range test.right {
			if got, want := test.office.run(at); (got - want).Abs() > want/5 {
				t.Errorf("%s, after %v: %v left, want about %v", name, at, got, want)
			}
		}
	}
}

func TestEstimateAfterManyUpdates(t *testing.T) {
	for name, test := range map[string]struct {
		next  Progress
		after time.Duration
		want  string
	}{
		"running":  {Progress{Done: 30_000, Open: 60_000, Running: 4}, 0, "about 10 min"},
		"stalled":  {Progress{Done: 30_000, Open: 60_000, Running: 4}, 2 * minute, ""},
		"held":     {Progress{Done: 30_000, Open: 60_000, Running: 4, Held: true}, 0, ""},
		"reopened": {Progress{Done: 10, Open: 60_000, Running: 4}, 0, ""},
		"finished": {Progress{Done: 30_000}, 0, ""},
		"endless":  {Progress{Done: 30_000, Open: 1 << 60, Running: 4}, 0, "over 30 days"},
		"absurd":   {Progress{Done: 30_000, Open: 1<<64 - 1, Running: 4}, 0, "over 30 days"},
	} {
		var p Pace
		now := time.Unix(1000, 0)
		for done := range uint64(30_000) {
			now = now.Add(10 * time.Millisecond)
			p.Add(now, Progress{Done: done, Open: 90_000 - done, Running: 4})
		}
		p.Add(now, test.next)
		if got := Left(p.Estimate(now.Add(test.after)).Left); got != test.want || len(p.samples) > 200 {
			t.Errorf("%s: got %q from %d samples, want %q", name, got, len(p.samples), test.want)
		}
	}
}

func TestTexts(t *testing.T) {
	for d, want := range map[time.Duration]string{
		20 * second: "under 1 min", 490 * second: "about 8 min", 43 * minute: "about 45 min", 100 * minute: "about 1.5 h",
		440 * minute: "about 7 h", 70 * hour: "about 3 days",
	} {
		if got := Left(d); got != want {
			t.Errorf("%v: got %q, want %q", d, got, want)
		}
	}
	for rate, want := range map[float64]string{
		0: "", 1234.4: "1234 units/s", 2.54: "2.5 units/s", 1: "1 unit/s", 0.5: "30 units/min", 0.00588: "21 units/h", 0.0001: "8.6 units/day",
	} {
		if got := Speed(rate); got != want {
			t.Errorf("%v: got %q, want %q", rate, got, want)
		}
	}
}
