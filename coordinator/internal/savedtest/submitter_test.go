package savedtest

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
)

// factor is the content of the jobs' input file. Each unit multiplies its number by it.
const factor = 11

// useSavedCache moves the saved cache folder to where this system's gridctl looks for it.
func useSavedCache(t *testing.T, r *release) {
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		t.Setenv(name, r.path("home"))
	}
	cache, err := os.UserCacheDir()
	must(t, err)
	must(t, os.MkdirAll(cache, 0o700))
	if r.number >= hasBackup {
		must(t, os.Rename(r.path("cache", "idlegrid"), filepath.Join(cache, "idlegrid")))
	}
}

func (g *grid) checkLogins() {
	out, err := g.tryGridctl("olivia", "nodes", "--all", "-o", "json")
	must(g.t, err)
	for _, name := range agentNames {
		if !strings.Contains(out.stdout, g.Keys[name]) {
			g.t.Errorf("the operator does not see %s:\n%s", name, out.stdout)
		}
	}
	if _, err := g.tryGridctl("bob", "status"); err == nil || !strings.Contains(err.Error(), "revoked") {
		g.t.Errorf("the revoked login gives %v", err)
	}
	if g.number >= hasBackup {
		g.checkGroup(false)
	}
}

func unitFolder(results string, unit int) string {
	return filepath.Join(results, "units", fmt.Sprintf("%06d", unit))
}

// checkResults checks the bytes in a results folder. The units got the given numbers, and those from firstGated on were resumed.
func (g *grid) checkResults(results string, firstGated int, numbers ...int) {
	g.t.Helper()
	for unit, number := range numbers {
		course := "uninterrupted"
		if number >= firstGated {
			course = "resumed"
		}
		g.expectFile(filepath.Join(unitFolder(results, unit), "stdout"), fmt.Sprintf("number %d\n%s\n", number, course))
		g.expectFile(filepath.Join(unitFolder(results, unit), "out", "product.txt"), fmt.Sprintln(number*factor))
	}
}

func (g *grid) expectFile(path, want string) {
	g.t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		g.t.Errorf("%s has %q, want %q: %v", path, got, want, err)
	}
}

// continues runs a command that must keep the files of the first units in a saved results folder, and not download them again.
func (g *grid) continues(results string, units int, args ...string) {
	g.t.Helper()
	before := map[string]os.FileInfo{}
	for unit := range units {
		path := filepath.Join(unitFolder(results, unit), "stdout")
		info, err := os.Stat(path)
		must(g.t, err)
		before[path] = info
	}
	g.gridctl(args...)
	for path, saved := range before {
		if info, err := os.Stat(path); err != nil || !info.ModTime().Equal(saved.ModTime()) {
			g.t.Errorf("gridctl %v has replaced %s: %v", args, path, err)
		}
	}
}

func (g *grid) checkEndedJobs() {
	g.continues("finished-results", 4, "results", "finished")
	g.gridctl("results", "finished", "-d", "finished-again")
	g.gridctl("results", "sealed")
	g.checkResults("finished-results", 9, 0, 1, 2, 3)
	g.checkResults("finished-again", 9, 0, 1, 2, 3)
	g.checkResults("sealed-results", 9, 0, 1)

	if _, err := g.tryGridctl("alice", "results", "failed"); !cmdline.IsIncomplete(err) {
		g.t.Errorf("the job with failed units gives %v", err)
	}
	g.checkResults("failed-results", 9, 0)
	g.expectFile(filepath.Join(unitFolder("failed-results", 2), "stderr"), "bad number\n")
}

func (g *grid) checkHalfDoneJob() {
	g.continues("half-results", 4, "results", "half", "--wait")
	g.checkResults("half-results", 4, 0, 1, 2, 3, 4, 5)
	if g.number >= hasCommands {
		g.moveSavedCommand()
		g.continues("resumed-results", 1, "resume")
		g.checkResults("resumed-results", 4, 0, 1, 2, 3, 4, 5)
	}
}

// moveSavedCommand replaces the absolute paths in the interrupted command's record with those of the unpacked copy.
func (g *grid) moveSavedCommand() {
	record := g.path("alice", "pending-commands", g.Jobs["half"]+".json")
	project, err := filepath.EvalSymlinks(g.path("project"))
	must(g.t, err)
	quoted, err := json.Marshal(project)
	must(g.t, err)
	moved := strings.ReplaceAll(readFile(g.t, record), g.Folder+"/project", strings.Trim(string(quoted), `"`))
	must(g.t, os.WriteFile(record, []byte(moved), 0o600))
}

func (g *grid) checkOtherUnfinishedJobs() {
	g.gridctl("results", "steps", "--wait")
	g.checkResults("steps-results", 0, 7)
	if g.number < hasBackup {
		return
	}
	g.gridctl("results", "secret", "--wait")
	g.checkResults("secret-results", 1, 0, 1)

	g.gridctl("results", "features", "--wait")
	g.checkResults("features-results", 0, 0)
	g.expectFile(filepath.Join(unitFolder("features-results", 0), "out", "tables", "redirected.txt"), "redirected\n")
}

// checkReuse completes the job that took three results from the cache, and then submits those three again.
func (g *grid) checkReuse() {
	if g.number < hasBackup {
		return
	}
	g.gridctl("results", "reusing", "--wait")
	g.checkResults("reusing-results", 4, 1, 2, 3, 4)
	g.gridctl("results", "reusing", "--table", "reusing.csv")
	if header, _, _ := strings.Cut(readFile(g.t, "reusing.csv"), "\n"); header != "unit,n,status,reason,stdout" {
		g.t.Errorf("the table has the columns %q", header)
	}

	must(g.t, os.WriteFile("reusing.yaml", []byte(strings.Replace(readFile(g.t, "reusing.yaml"), "1, 2, 3, 4", "1, 2, 3", 1)), 0o600))
	if out := g.gridctl("submit", "reusing.yaml", "--wait", "-d", "reused"); !strings.Contains(out.stderr, "3 of 3") {
		g.t.Errorf("gridctl did not reuse all results:\n%s", out.stderr)
	}
	g.checkResults("reused", 4, 1, 2, 3)
}

// checkNewJob submits a job with the saved login.
func (g *grid) checkNewJob() {
	g.gridctl("submit", "finished.yaml", "--wait", "-d", "new-results")
	g.checkResults("new-results", 9, 0, 1, 2, 3)
}

func (g *grid) checkJobList() {
	var list []struct {
		ID, Name, State  string
		Accepted, Failed int
	}
	must(g.t, json.Unmarshal([]byte(g.gridctl("status", "-o", "json").stdout), &list))
	got := map[string]string{}
	for _, j := range list {
		if g.Jobs[j.Name] == j.ID {
			got[j.Name] = fmt.Sprint(j.State, " ", j.Accepted, " ", j.Failed)
		}
	}
	want := map[string]string{
		"finished": "done 4 0", "failed": "incomplete 1 2", "cancelled": "cancelled 0 0", "sealed": "sealed 2 0", "half": "done 6 0",
		"steps": "done 1 0", "reusing": "done 1 0", "secret": "done 2 0", "features": "done 1 0", "native": "running 0 0",
	}
	maps.DeleteFunc(want, func(name, _ string) bool { return !slices.Contains(g.jobNames(), name) })
	if !maps.Equal(got, want) {
		g.t.Errorf("the jobs have the states and the accepted and failed units\n%v, want\n%v", got, want)
	}
}
