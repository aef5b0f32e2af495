package records_test

import (
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs/testenv"
)

func TestI9DeletionWaitsForADayOfRunningTime(t *testing.T) {
	const day = 24 * time.Hour
	// shift is a time in which the peer runs with its clock so far ahead. A restart follows each.
	type shift struct{ runs, ahead time.Duration }
	workingDay := shift{8 * time.Hour, 55 * day}
	for name, test := range map[string]struct {
		shifts    []shift
		isDeleted bool
	}{
		"a wrong date for a day":      {[]shift{{2 * time.Hour, 0}, {day, 55 * day}}, false},
		"three working days":          {[]shift{workingDay, workingDay, workingDay}, false},
		"the fourth working day":      {[]shift{workingDay, workingDay, workingDay, {time.Hour, 55 * day}}, true},
		"an old date at each start":   {[]shift{{time.Hour, -day}, {13 * time.Hour, 55 * day}, {time.Hour, -day}, {13 * time.Hour, 55 * day}}, true},
		"wrong dates that lie apart":  {[]shift{{20 * time.Hour, 55 * day}, {30 * time.Hour, -3 * day}, {20 * time.Hour, 55 * day}}, false},
		"wrong again after it is set": {[]shift{{20 * time.Hour, 55 * day}, {10 * time.Hour, -2 * day}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				o, ahead := w.options(), time.Duration(0)
				o.Wall = func() time.Time { return time.Now().Add(ahead) }
				s, open, archived := w.open(o), w.job(), w.job()
				w.add(s, append(archived.archived(), open.offer)...)
				for _, shift := range test.shifts {
					ahead = shift.ahead
					for range shift.runs / records.SweepEvery {
						time.Sleep(records.SweepEvery)
						_, _, err := s.Sweep(o.Wall())
						w.must(err)
					}
					w.must(s.Close())
					s = w.open(o)
				}
				if testenv.Must(s.Query().Keeps(open.id)) == test.isDeleted || testenv.Must(s.Query().Keeps(archived.id)) == test.isDeleted {
					t.Errorf("the open job is kept: %t; the archived one: %t", testenv.Must(s.Query().Keeps(open.id)), testenv.Must(s.Query().Keeps(archived.id)))
				}
				if want := ahead > 0 && !test.isDeleted; s.MayReturn(open.id) != want || s.MayReturn(archived.id) {
					t.Errorf("the open job may return: %t; the archived one: %t", s.MayReturn(open.id), s.MayReturn(archived.id))
				}
			})
		})
	}
}

func TestSleepIsNoRunningTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		s := w.open(w.options())
		for range 30 {
			time.Sleep(16 * time.Hour)
			_, _, err := s.Sweep(time.Now())
			w.must(err)
		}
		if confirmed := s.ConfirmedTime(time.Now()); !confirmed.IsZero() {
			t.Errorf("%s is confirmed", confirmed)
		}
	})
}
