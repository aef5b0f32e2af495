package e2e_test

import (
	"fmt"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// awaitArchived waits until each of the agents has archived the jobs.
func (g *grid) awaitArchived(agents []*daemon, ids ...jobs.JobID) {
	g.t.Helper()
	for _, a := range agents {
		for _, id := range ids {
			g.until(a.name+" has archived "+id.Short(), func() bool { return len(g.summary(a, id).GetKeepers()) > 0 })
		}
	}
}

// TestTheArchiveSurvivesChangesOfRelease alternates between the last release and this tree. Each archives a job, and
// must find all earlier ones by name.
func TestTheArchiveSurvivesChangesOfRelease(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	g := releasedGrid(t, 2)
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
}
