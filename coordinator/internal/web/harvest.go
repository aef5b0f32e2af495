package web

import (
	"maps"
	"math"
	"sync"
	"time"

	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

const (
	// sharesShown is how many submitters have a line of their own.
	sharesShown = 20
	// heatLevels is how many colours there are for an hour in which something was harvested.
	heatLevels = 5
	// harvestLife is how long a reading of the accounts is cached.
	harvestLife = 5 * time.Second
)

// harvests are what was shown of the accounts lately, by who may see it: those who look often cost no more than one.
type harvests struct {
	mu sync.Mutex                 // guards everything below
	by map[jobs.KeyID]harvestAsOf // of a submitter; of nobody: all, for operators
}

type harvestAsOf struct {
	at time.Time
	*harvestView
}

func (s *harvests) get(l *login, now time.Time, read func() (*harvestView, error)) (*harvestView, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.by, func(_ jobs.KeyID, v harvestAsOf) bool { return now.Sub(v.at) > harvestLife || now.Before(v.at) })
	var whose jobs.KeyID
	if !l.operator() {
		whose = l.who.ID
	}
	if have, ok := s.by[whose]; ok {
		return have.harvestView, nil
	}
	v, err := read()
	if err == nil {
		s.by[whose] = harvestAsOf{now, v}
	}
	return v, err
}

// harvestView is what was harvested in accounts.DefaultPeriod. To a submitter it is their own, and nothing is offered.
type harvestView struct {
	Everyone bool
	Zone     string  // of the days and hours
	Saved    *saving // nil if no price is configured
	KWh      string  // the energy of the period
	// HarvestedShare is the share of the idle time. It is empty for submitters.
	HarvestedShare string
	period
	Bars    []bar
	BarUnit string
	Uses    []useRow
	Days    []harvestDay // from today back to the first day with accounts
	Most    uint64       // of all hours
	Shares  []shareRow   // who has most first, the others last
}

// saving is the money that was saved against the first of the operator's prices, after the energy.
type saving struct {
	Amount, Currency string
	Against          costs.Price
}

// period is what was spent and offered in some time. It is in microseconds.
type period struct {
	ledger.Spend
	Offered uint64
}

// Useful is CPU time of accepted results.
func (p period) Useful() uint64 { return p.CPU[ledger.UsefulCPU] }

// harvestDay is a day of the server's time zone.
type harvestDay struct {
	Begin time.Time
	period
	Hours [24]heat
}

// heat is an hour of a day.
type heat struct {
	Useful  uint64
	Level   int  // from 0, for nothing, to heatLevels
	Outside bool // it is before the period, or has not begun
}

// useRow is what became of some CPU time.
type useRow struct {
	Use, Means string
	CPU, Of    uint64
}

// uses are the words for what became of CPU time, by how people ask for it.
var uses = [ledger.Uses]struct {
	use   ledger.Use
	means string
}{
	{ledger.UsefulCPU, "accepted results"},
	{ledger.LostCPU, "work since the last checkpoint, when an owner returned or a PC shut down"},
	{ledger.RepeatedCPU, "extra runs of units that already had a result"},
	{ledger.FailedCPU, "units that failed"},
	{ledger.OverheadCPU, "agents themselves: checkpoints, transfers, the grid's own work"},
}

// shareRow is what the work of one submitter took, or of so many others.
type shareRow struct {
	Name   string
	Others int
	period
	Of uint64 // all that was spent
}

// readHarvest returns the viewer's harvest, through a cache.
func (p *Page) readHarvest(l *login) (*harvestView, error) {
	now := time.Now()
	since := now.Add(-accounts.DefaultPeriod)
	return p.harvests.get(l, now, func() (*harvestView, error) {
		h, err := p.o.Grid.Harvest(since, now, func(by jobs.KeyID, _ string) bool { return l.may(by) })
		if err != nil {
			return nil, err
		}
		v, prices := harvestOf(h, now, l.operator()), p.o.Grid.Costs
		bill := prices.Bill(v.Spend)
		if v.KWh = amount(bill.KWh); len(prices.Prices) > 0 {
			v.Saved = &saving{amount(bill.Saved(0)), prices.Currency, prices.Prices[0]}
		}
		if l.operator() {
			idle, err := p.o.Grid.IdleTime(since, now)
			if err != nil {
				return nil, err
			}
			v.HarvestedShare = wording.Percent(idle.HarvestedShare())
		}
		return v, nil
	})
}

// dayOf returns the begin of the day so many days ago.
func dayOf(now time.Time, ago int) time.Time {
	year, month, day := now.Date()
	return time.Date(year, month, day-ago, 0, 0, 0, 0, now.Location())
}

// daysShown counts the days from the first accounted hour until today.
func daysShown(hours []accounts.Hour, now time.Time) int {
	n := 1
	for len(hours) > 0 && hours[0].Begin.Before(dayOf(now, n-1)) {
		n++
	}
	return n
}

// harvestOf returns what is to be seen of a harvest, in days and hours of the time zone of now. An hour that is there twice
// a year, when clocks are set back, is one; of an hour that a time zone cuts the one counts in which it begins.
func harvestOf(h accounts.Harvest, now time.Time, everyone bool) *harvestView {
	v := &harvestView{Everyone: everyone, Zone: now.Format("MST, UTC-07:00")}
	if _, offset := now.Zone(); offset == 0 {
		v.Zone = "UTC"
	}
	days := map[string]*harvestDay{}
	v.Days = make([]harvestDay, daysShown(h.Hours, now))
	for ago := range v.Days {
		d := &v.Days[ago]
		d.Begin = dayOf(now, ago).Add(12 * time.Hour) // in some zones midnight is left out once a year, and is the day before
		days[d.Begin.Format(time.DateOnly)] = d
		for hour := range d.Hours {
			begin := time.Date(d.Begin.Year(), d.Begin.Month(), d.Begin.Day(), hour, 0, 0, 0, now.Location())
			d.Hours[hour].Outside = ago == 0 && hour > now.Hour() || now.Sub(begin) > accounts.DefaultPeriod
		}
	}
	for _, hour := range h.Hours {
		if everyone {
			hour.Awake += hour.PoolAwake
		}
		begin := hour.Begin.In(now.Location())
		d := days[begin.Format(time.DateOnly)]
		if d == nil {
			continue // of another time
		}
		cell := &d.Hours[begin.Hour()]
		cell.Useful += hour.CPU[ledger.UsefulCPU]
		v.Most = max(v.Most, cell.Useful)
		for _, sum := range []*period{&v.period, &d.period} {
			sum.Add(hour.Spend)
			if everyone {
				sum.Offered += hour.CoreMic
			}
		}
	}
	for ago := range v.Days {
		for hour := range v.Days[ago].Hours {
			cell := &v.Days[ago].Hours[hour]
			cell.Level = levelOf(cell.Useful, v.Most)
		}
	}
	v.Bars, v.BarUnit = chartOf(h.Hours, v.Days, now)
	for _, u := range uses {
		v.Uses = append(v.Uses, useRow{u.use.String(), u.means, v.CPU[u.use], v.Total()})
	}
	if everyone {
		v.Shares = sharesOf(h.By)
	}
	return v
}

// levelOf returns which colour an hour has, the most being that of the hour with most.
func levelOf(us, most uint64) int {
	return int(math.Ceil(heatLevels * float64(us) / float64(max(1, most))))
}

// sharesOf returns those with most, and the others together.
func sharesOf(by []accounts.Share) (rows []shareRow) {
	of := uint64(0)
	for _, s := range by {
		of += s.Total()
	}
	for i, s := range by {
		if i <= sharesShown {
			rows = append(rows, shareRow{Name: s.Name, Of: of})
		}
		r := &rows[len(rows)-1]
		r.Add(s.Spend)
		if i >= sharesShown {
			r.Name, r.Others = "others", r.Others+1
		}
	}
	return rows
}
