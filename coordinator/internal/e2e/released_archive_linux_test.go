package e2e_test

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// TestReleasedProgramsAndArchivedJobs archives jobs while an agent of the last release without an archive is off. That agent then
// returns, and the whole grid is downgraded and upgraded again.
func TestReleasedProgramsAndArchivedJobs(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	const units = 6
	g := releasedGrid(t, fifthRelease, 0)
	released := g.programs
	for range 3 {
		g.addAgent(always, "--cores", "0") // All units stay open until the agents restart with a core.
	}
	g.awaitEligible(3)
	agents := g.agents
	keepers, old := agents[:2], agents[2]
	ended := map[string]jobs.JobID{}
	for _, name := range []string{"cancelled", "sealed"} {
		ended[name] = g.submit(g.job(name, units, 10e6, ""))
	}
	g.until("the old agent has both jobs", func() bool { return g.agentStatus(old).LiveJobs == len(ended) })
	old.stop()
	g.agents = keepers

	g.must("gridctl", "cancel", "cancelled")
	for _, a := range agents {
		a.flags = []string{"--cores", "1"}
	}
	g.upgrade(g.coordinator, keepers[0], keepers[1])
	ended["missed"] = g.submit(g.job("missed", units, 10e6, ""))
	for _, name := range []string{"sealed", "missed"} {
		g.must("gridctl", "results", name, "--wait", "--seal", "-d", name+"-expected")
	}
	ids := slices.Collect(maps.Values(ended))
	g.awaitArchived(keepers, ids...)
	useful := g.usefulHours(keepers[0], ids...)
	if useful == 0 {
		t.Fatal("the archived jobs have no CPU time")
	}

	checkHistory := func(step string) {
		t.Helper()
		for name, want := range map[string]string{"cancelled": "cancelled", "sealed": "sealed", "missed": "sealed"} {
			g.must("gridctl", "status").printed(t, `^\w+ +`+name+` +`+want+` `)
			if want == "sealed" {
				g.must("gridctl", "results", name, "-d", name+"-"+step)
				g.sameUnits(name+"-"+step, name+"-expected")
			}
			if g.hasRun(old, ended[name]) {
				t.Errorf("%s: the old agent ran units of the job %q", step, name)
			}
		}
		for _, a := range agents {
			if s := g.summary(a, ended["cancelled"]); s.GetDead() != units || s.GetCpuUs() != 0 {
				t.Errorf("%s: %s has revived the cancelled job: %v", step, a.name, s)
			}
		}
		g.until(step+": the accounts match the jobs", func() bool { return math.Abs(g.harvested()/useful-1) < 1e-6 })
	}

	// The old agent takes the oldest job first, so it has skipped the ended ones when it has run a later one.
	for _, a := range keepers {
		g.must("gridagent", "pause", "--state", a.state)
	}
	g.programs, g.agents = released, agents
	old.start()
	g.awaitEligible(len(agents))
	later := g.submit(g.job("later", units, 10e6, ""))
	g.must("gridctl", "wait", "later")
	useful += g.usefulHours(old, later)
	checkHistory("returned")

	all := append([]*daemon{g.coordinator}, agents...)
	g.switchTo(released, all...)
	g.must("gridctl", "results", "later", "--seal")
	checkHistory("downgraded")

	g.upgrade(all...)
	g.awaitArchived(agents, append(ids, later)...)
	checkHistory("upgraded")
}

// awaitArchived waits until each of the agents has archived the jobs.
func (g *grid) awaitArchived(agents []*daemon, ids ...jobs.JobID) {
	g.t.Helper()
	for _, a := range agents {
		for _, id := range ids {
			g.until(a.name+" has archived "+id.Short(), func() bool { return len(g.summary(a, id).GetKeepers()) > 0 })
		}
	}
}

// usefulHours returns the useful CPU-hours that an agent counts for jobs of one shard.
func (g *grid) usefulHours(a *daemon, ids ...jobs.JobID) (hours float64) {
	g.t.Helper()
	for _, id := range ids {
		hours += float64(g.summary(a, id).GetUsefulCpuUs()) / 3600e6
	}
	return hours
}

// TestTheArchiveSurvivesChangesOfRelease alternates between each release with an archive and this tree. Each archives a job, and
// must find all earlier ones by name.
func TestTheArchiveSurvivesChangesOfRelease(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	forEachRelease(t, releases[slices.Index(releases, sixthRelease):], func(t *testing.T, commit string) {
		g := releasedGrid(t, commit, 2)
		var names []string
		for i, next := range []string{"", g.programs} {
			name := fmt.Sprint("job", i)
			id := g.submit(g.job(name, 6, 1, ""))
			g.must("gridctl", "results", name, "--wait", "--seal", "-d", name+"-expected")
			g.awaitArchived(g.agents, id)
			names = append(names, name)
			g.switchTo(next, append([]*daemon{g.coordinator}, g.agents...)...)
			for _, name := range names {
				g.must("gridctl", "status").printed(t, `^\w+ +`+name+` +sealed `)
				g.must("gridctl", "results", name, "-d", fmt.Sprint(name, "-", i))
				g.sameUnits(fmt.Sprint(name, "-", i), name+"-expected")
			}
		}
	})
}
