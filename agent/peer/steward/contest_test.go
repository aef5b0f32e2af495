package steward

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// verdicts applies the rule to the runs of agents 0, 1 and so on.
func verdicts(runs ...contender) []verdict {
	for i := range runs {
		runs[i].agent = agent(i)
	}
	ranked, all := slices.Clone(runs), make([]verdict, len(runs))
	rankRuns(ranked)
	for i, c := range ranked {
		all[slices.Index(runs, c)] = judgeRun(c, ranked[:i])
	}
	return all
}

func TestContest(t *testing.T) {
	run := func(minutes int, changes ...func(*contender)) contender {
		c := contender{progress: progress{running: time.Duration(minutes) * time.Minute, exact: true}, speed: 1}
		for _, change := range changes {
			change(&c)
		}
		return c
	}
	resumed := func(c *contender) { c.kept = 4 * time.Hour }
	fromCheckpoint := func(c *contender) { c.checkpoint = 4 * time.Hour }
	fast := func(c *contender) { c.speed = 2 }
	copied := func(c *contender) { c.copy = true }
	stalled := func(c *contender) { c.stalled, c.needsCopy = true, true }
	needsCopy := func(c *contender) { c.needsCopy = true }
	hindered := func(c *contender) { c.hindered, c.needsCopy = true, true }
	inexact := func(c *contender) { c.exact = false }
	for name, c := range map[string]struct {
		leader, other contender
		want          verdict
	}{
		"after an outage":                      {run(60), run(3), stopRun},
		"a faster PC":                          {run(40, fast), run(60), stopRun},
		"a checkpoint counts":                  {run(1, fromCheckpoint), run(200), stopRun},
		"a fast PC with a slow one's work":     {run(300), run(3, fromCheckpoint, fast), stopRun},
		"a kept unit that was overtaken":       {run(300), run(0, resumed), stopRun},
		"lunch beside a long run":              {run(60, resumed), run(180), keepRun},
		"lunch beside a short run":             {run(60, resumed), run(70), yieldRun},
		"resumed for the night":                {run(90, resumed), run(210), stopRun},
		"resumed before the other run started": {run(10, resumed), run(3), stopRun},
		"the backstop":                         {run(600, needsCopy), run(100, copied), yieldRun},
		"neither has started":                  {run(0, needsCopy), run(0, copied, needsCopy), yieldRun},
		"the original has recovered":           {run(200), run(100, copied), stopRun},
		"it may still be frozen":               {run(200, inexact), run(100, copied), yieldRun},
		"the original has started first":       {run(1, inexact), run(0, copied), stopRun},
		"the copy has started first":           {run(1, copied, inexact), run(0), stopRun},
		"the original is hindered":             {run(5, hindered, inexact), run(4, copied), yieldRun},
		"a hindered original is overtaken":     {run(6, copied, inexact), run(5, hindered, inexact), keepRun},
		"its exact progress is known":          {run(6, copied), run(1, hindered), stopRun},
		"the copy is hindered too":             {run(10, hindered, inexact), run(1, copied, hindered), stopRun},
		"a hindered run stops no other":        {run(60, hindered), run(3), keepRun},
		"a copy has just overtaken":            {run(40, copied, fast), run(60), yieldRun},
		"a copy has long overtaken":            {run(100, copied, fast), run(120), stopRun},
		"the leader has stalled":               {run(200, stalled), run(3, copied), keepRun},
		"the leader may have been frozen":      {run(9, inexact), run(3), keepRun},
		"a checkpoint of a waiting program":    {run(1, fromCheckpoint), run(400, func(c *contender) { c.cpuShare = 0.5 }), stopRun},
		"a bundle's other units count":         {run(30, func(c *contender) { c.otherUnits = time.Hour }), run(31), stopRun},
		"both have stalled":                    {run(200, stalled), run(30, stalled), stopRun},
		"a very long run is no worse":          {run(600, needsCopy), run(3), stopRun},
		"the leader may be gone":               {run(200, func(c *contender) { c.silent = true }), run(3), keepRun},
	} {
		got := slices.Concat(verdicts(c.leader, c.other), verdicts(c.other, c.leader))
		if want := []verdict{keepRun, c.want, c.want, keepRun}; !slices.Equal(got, want) {
			t.Errorf("%s: got %v, expected %v", name, got, want)
		}
	}
}

// Stewards that hear the same runs in different orders must choose the same winner. Otherwise they could stop all runs.
func TestRankingIgnoresTheOrderOfHeartbeats(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		hours := func() time.Duration { return time.Duration(rapid.IntRange(0, 2).Draw(t, "hours")) * time.Hour }
		runs := make([]contender, rapid.IntRange(2, 5).Draw(t, "runs"))
		for i := range runs {
			runs[i] = contender{
				progress: progress{checkpoint: hours(), kept: hours(), running: hours(), copy: rapid.Bool().Draw(t, "copy")},
				agent:    agent(i), speed: float64(rapid.IntRange(1, 2).Draw(t, "speed")),
			}
		}
		shuffled := rapid.Permutation(runs).Draw(t, "order")
		rankRuns(runs)
		if rankRuns(shuffled); !slices.Equal(runs, shuffled) {
			t.Fatalf("got %v and %v", runs, shuffled)
		}
	})
}
