package schedule

import (
	"testing"
	"time"

	"idlegrid/jobs/when"
)

func shareWithHeavyUser() *Share {
	s := NewShare()
	s.Charge("heavy", 24*hour, 0, now)
	return s
}

// startFirst starts units of the heavy user's job for as long as it comes before a light user's.
func startFirst(s *Share, job *Turn, at time.Time) (runs []*ExpressRun) {
	for ranked(s, at, job, largeJob(Turn{Person: "light"}))[0] == job {
		run := s.Start(job, 1, at)
		runs = append(runs, run)
	}
	return runs
}

func TestOnlyOneUnitOfASmallJobOvertakes(t *testing.T) {
	for units, want := range map[uint64]int{smallJobUnits: 1, smallJobUnits + 1: 0} {
		if runs := startFirst(shareWithHeavyUser(), &Turn{Person: "heavy", Units: units, HasWork: true}, now); len(runs) != want {
			t.Errorf("a job of %d units starts %d at once, expected %d", units, len(runs), want)
		}
	}
}

func TestAllowanceIsWholeAfterANight(t *testing.T) {
	s, ended := shareWithHeavyUser(), now.Add(10*hour)
	runs := startFirst(s, smallJob("heavy"), now)
	if more := startFirst(s, smallJob("heavy"), ended); len(more) > 0 {
		t.Errorf("%d more express units start while the first ones run", len(more))
	}
	for _, run := range runs {
		s.End(run, ended)
	}
	if soon := startFirst(s, smallJob("heavy"), ended.Add(hour)); len(soon) > 0 {
		t.Errorf("%d express units start an hour after long ones", len(soon))
	}
	if later := startFirst(s, smallJob("heavy"), ended.Add(8*hour)); len(later) != len(runs) {
		t.Errorf("%d express units start after a night, expected %d", len(later), len(runs))
	}
}

func TestAllowanceIsSpentOnlyToOvertake(t *testing.T) {
	s, job := shareWithHeavyUser(), smallJob("heavy")
	s.Rank([]*Turn{job, {Person: "light"}}, now)
	if run := s.Start(job, 1, now); run != nil {
		t.Error("the allowance is spent although no other person has work")
	}
}

// One person always has a one-unit job waiting, and another a large job. They share one slot for an hour.
func TestStreamOfSmallJobs(t *testing.T) {
	for _, unit := range []time.Duration{100 * time.Millisecond, second, 20 * second, minute} {
		for _, streamer := range []string{"new", "heavy"} {
			s, used := shareWithHeavyUser(), map[string]time.Duration{}
			for at := now; at.Sub(now) < hour; {
				first := ranked(s, at, smallJob(streamer), largeJob(Turn{Person: "light"}))[0]
				run := s.Start(first, 1, at)
				if at = at.Add(unit); run != nil {
					s.End(run, at)
				}
				s.Charge(first.Person, unit, TimeSlice, at)
				used[first.Person] += unit
			}
			fair := (used[streamer] - used["light"]).Abs() <= used["light"]/10
			if streamer == "heavy" {
				fair = used[streamer] > 0 && used[streamer] <= 2*expressAllowance+unit
			}
			if !fair {
				t.Errorf("with units of %s, the slot time is %v", unit, used)
			}
		}
	}
}

func TestAJobThatOvertakes(t *testing.T) {
	cases{
		"asks for one slot": {func(s *scene) { s.a.Overtakes = true }, "ask a 1/0"},
		"starts one unit, and asks for no more": {func(s *scene) {
			s.a.Overtakes = true
			queue(s.a, 2)
		}, "start a 1"},
		"keeps no slot empty": {func(s *scene) {
			s.a.Overtakes, s.a.Cores, s.b.Time = true, 2, second
			s.run(s.b, 0)
			queue(s.a, 1)
			queue(s.b, 1)
			s.a.Link.RequestAt, s.b.Link.RequestAt = when.Never(), when.Never()
		}, "start b 1"},
	}.check(t)
}
