package e2e_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

func truncateTo(size int64) func(string) error {
	return func(path string) error { return os.Truncate(path, size) }
}

// zeroStart overwrites the first pages of a file in place.
func zeroStart(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.Write(make([]byte, 16<<10))
	return errors.Join(err, file.Close())
}

// TestDamageHeals damages the files of a coordinator and an agent. Both recover by themselves and report it. A used token stays
// used, and a revoked key stays revoked.
func TestDamageHeals(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		damage  func(path string) error
		running bool
	}{
		"emptied":                 {truncateTo(0), false},
		"truncated":               {truncateTo(3 << 12), false},
		"overwritten":             {overwrite(strings.Repeat("something else ", 2000)), false},
		"truncated while running": {truncateTo(3 << 12), true},
		"zeroed while running":    {zeroStart, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGrid(t, always, always)
			id := g.submit(g.job("before", 4, 1, ""))
			g.must("gridctl", "results", id.String(), "--wait", "-d", "first")
			used := g.token("--role", "submitter", "--owner", "bob")
			g.as("bob", func() { g.must("gridctl", "login", used) })
			g.must("gridcoordinator", "revoke", "--state", g.coordinator.state, "--owner", "bob")

			victims := []*daemon{g.coordinator, g.agents[0]}
			for _, d := range victims {
				d.flags = append(d.flags, "--listen", d.addresses().Grid) // the token and the logins name this port
				d.stop()
				if c.running {
					d.start()
				}
				if err := errors.Join(c.damage(filepath.Join(d.state, "records.db")), c.damage(filepath.Join(d.state, "peers.json"))); err != nil {
					t.Fatal(err)
				}
				if !c.running {
					d.start()
				}
			}
			for _, d := range victims {
				g.until(d.name+" reports its recovery", func() bool {
					if d.hasEnded() {
						t.Fatalf("%s has ended", d.name)
					}
					return strings.Contains(d.log(), "records.db.damaged") &&
						strings.Contains(g.run(d.program, "status", "--state", d.state).stdout, "records.db.damaged")
				})
			}
			g.as("carol", func() {
				g.exits(1, "gridctl", "login", used).says(t, "this token is older")
				g.must("gridctl", "login", g.token("--role", "submitter"))
			})
			g.as("bob", func() { g.exits(1, "gridctl", "status").says(t, "the grid refuses this login", "was revoked") })
			g.awaitEligible(2)
			g.until("the agent has the reports again", func() bool { return len(g.reports(g.agents[0], id)) > 0 })
			g.must("gridctl", "results", id.String(), "--wait", "-d", "second")
			g.sameUnits("second", "first")
			for _, d := range victims {
				d.stop()
			}
		})
	}
}

// TestLostResults deletes every copy of a finished job's results.
func TestLostResults(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := newGrid(t, always, always)
	id := g.submit(g.job("lost", 12, 1, "bundle: 1"))
	g.must("gridctl", "results", id.String(), "--wait", "-d", "first")
	for _, a := range g.agents {
		a.stop()
		if err := os.RemoveAll(filepath.Join(a.state, "blobs")); err != nil {
			t.Fatal(err)
		}
	}
	for _, a := range g.agents {
		a.start()
	}
	g.until("an agent notices the loss", func() bool {
		return strings.Contains(g.agents[0].log()+g.agents[1].log(), "recomputing their units")
	})
	g.until("the results are back", func() bool { return g.run("gridctl", "results", id.String(), "--wait", "-d", "second").code == 0 })
	g.sameUnits("second", "first")
}

// TestWaitRecomputesDamagedResults damages all copies of a job's results, before a table and again before a folder is fetched.
func TestWaitRecomputesDamagedResults(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := newGrid(t, always, always)
	id := g.submit(g.job("damaged", 4, 1, ""))
	g.must("gridctl", "results", "damaged", "--wait", "-d", "expected")
	for _, output := range [][]string{{"--table", "table.jsonl"}, {"-d", "recomputed"}} {
		for _, report := range g.allReports(id) {
			for _, a := range g.agents {
				err := os.Truncate(filepath.Join(a.state, "blobs", report.Pack.Digest.String()), 1)
				if err != nil && !errors.Is(err, os.ErrNotExist) {
					t.Fatal(err)
				}
			}
		}
		g.must("gridctl", append([]string{"results", "damaged", "--wait"}, output...)...).says(t, "recomputing 4 units")
	}
	g.sameUnits("recomputed", "expected")
}
