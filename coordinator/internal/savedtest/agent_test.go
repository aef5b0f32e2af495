package savedtest

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/testenv"
)

// savedBlobs returns the paths of the agents' blobs.
func (g *grid) savedBlobs() []string {
	blobs, err := filepath.Glob(g.path("agent?", "blobs", strings.Repeat("[0-9a-f]", 64)))
	if err != nil || len(blobs) == 0 {
		g.t.Fatalf("the agents have no blobs: %v", err)
	}
	return blobs
}

// checkAgents checks what each agent knows before it has run or met a peer.
func (g *grid) checkAgents(blobs []string) {
	for name, a := range g.agents {
		if got := a.Node().ID().String(); got != g.Keys[name] {
			g.t.Errorf("%s has the key %s, want %s", name, got, g.Keys[name])
		}
		store := a.Node().Store
		g.checkStoredJobs(name, store)
		g.checkReports(name, store)
		g.checkLedgers(name, store)
	}
	g.checkOwnerFigures()
	g.checkBlobs(blobs)
}

// jobNames returns the names of the jobs that the release has saved.
func (g *grid) jobNames() []string {
	names := []string{"finished", "failed", "cancelled", "sealed", "half", "steps"}
	if g.number >= hasBackup {
		names = append(names, "reusing", "secret", "features", "native")
	}
	return names
}

// savedFeatures has features that only kept jobs from older agents, by job name. Stored manifests still name them.
var savedFeatures = map[string][]string{"features": {"redirect", "output-folders"}, "native": {"folders"}}

// lastWithGuards is the last release that is known to write savedFeatures.
const lastWithGuards = 2103

func (g *grid) checkStoredJobs(daemon string, store *records.Store) {
	for _, name := range g.jobNames() {
		id := g.jobID(name)
		job, err := store.Job(id)
		if err != nil {
			g.t.Fatalf("%s lacks the job %s: %v", daemon, name, err)
		}
		if err := job.Manifest.Supported(); err != nil {
			g.t.Errorf("%s: %v", daemon, err)
		}
		for _, feature := range savedFeatures[name] {
			if g.number <= lastWithGuards && !slices.Contains(job.Manifest.Features, feature) {
				g.t.Errorf("%s: the job %s has the features %q, without %q", daemon, name, job.Manifest.Features, feature)
			}
		}
		cancelled, sealed, err := store.Query().Over(id)
		if err != nil || cancelled != (name == "cancelled") || sealed != (name == "sealed") {
			g.t.Errorf("%s: the job %s has cancelled=%t and sealed=%t: %v", daemon, name, cancelled, sealed, err)
		}
	}
}

func (g *grid) checkReports(daemon string, store *records.Store) {
	for _, name := range []string{"finished", "half"} {
		var got []string
		for _, id := range testenv.Must(store.Query().IDs(records.Scope{Shard: jobs.ShardID{Job: g.jobID(name)}, Reports: true})) {
			got = append(got, id.String())
		}
		want := g.Reports[name]
		if len(want) == 0 || slices.ContainsFunc(want, func(id string) bool { return !slices.Contains(got, id) }) {
			g.t.Errorf("%s has the reports %v of the job %s, want at least %v", daemon, got, name, want)
		}
	}
	if g.number >= hasArchive {
		if archived, err := store.ArchivedIDs(); err != nil || !slices.Contains(archived, g.jobID("sealed")) {
			g.t.Errorf("%s has not kept the sealed job in its archive: %v, %v", daemon, archived, err)
		}
	}
}

func (g *grid) checkLedgers(daemon string, store *records.Store) {
	type counts struct{ accepted, failed, quietExits, open uint64 }
	for name, want := range map[string]counts{"finished": {4, 0, 0, 0}, "failed": {1, 2, 1, 0}, "half": {4, 0, 0, 2}, "steps": {0, 0, 0, 1}} {
		must(g.t, store.WithLedger(jobs.ShardID{Job: g.jobID(name)}, func(l *ledger.Ledger) {
			c := l.Counts(time.Now())
			if got := (counts{c.Accepted, c.Failed, c.QuietExits, c.Open}); got != want {
				g.t.Errorf("%s counts %+v for the job %s, want %+v", daemon, got, name, want)
			}
		}))
	}
}

// checkOwnerFigures checks the statistics that the agents show to their owners. A unit may have run on both agents.
func (g *grid) checkOwnerFigures() {
	var succeeded, failed uint64
	for name, a := range g.agents {
		figures := a.Harvest().Status().Figures
		succeeded, failed = succeeded+figures.Units, failed+figures.Failed
		if len(figures.Reported) == 0 {
			g.t.Errorf("%s has no marks from which to report disturbances", name)
		}
	}
	const leastSucceeded, leastFailed = 4 + 1 + 2 + 4, 2 // of the jobs finished, failed, sealed and half
	if succeeded < leastSucceeded || failed < leastFailed {
		g.t.Errorf("the agents count %d successful and %d failed units, want at least %d and %d", succeeded, failed, leastSucceeded, leastFailed)
	}
}

// checkBlobs checks that no blob was dropped, and that all have the fixed modification time which early releases did not set.
func (g *grid) checkBlobs(blobs []string) {
	times := map[int64]bool{}
	for _, path := range blobs {
		info, err := os.Stat(path)
		must(g.t, err)
		times[info.ModTime().Unix()] = true
	}
	if len(times) != 1 {
		g.t.Errorf("the blobs have the modification times %v, want one", slices.Sorted(maps.Keys(times)))
	}
}

// checkRuns checks that only the unfinished units have run, and that each had its checkpoint.
func (g *grid) checkRuns() {
	want := map[unitRun]bool{{"4 4", true}: true, {"5 4", true}: true, {"", true}: true}
	if g.number >= hasBackup {
		maps.Copy(want, map[unitRun]bool{{"1 1", true}: true, {"0 0 redirect", true}: true})
	}
	got := map[unitRun]bool{}
	for _, run := range g.runner.allRuns() {
		got[run] = true
	}
	if !maps.Equal(got, want) {
		g.t.Errorf("the agents ran %+v, want %+v", got, want)
	}
}
