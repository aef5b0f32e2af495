package e2e_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// The hours that are tried until one finds a bug: of a day's many faults each strikes once in an hour, and the moment is
// not always the right one.
const firstPlanted, lastPlanted = 2, 5

// plantedBug is a deliberate bug. It exists only in a build overlay, never in the product's source.
type plantedBug struct {
	name, what   string
	file         string   // relative to agent/peer
	before, code string   // code is inserted before this text, which occurs once in the file
	fault        string   // that exposes the bug
	finds        []string // the simulation's failure contains one of these
}

var plantedBugs = []plantedBug{
	{
		name: "node.last", what: "the last copy is deleted", file: "node/keep.go", before: "late = nil",
		code:  "for _, kept := range n.Blobs.List() { err = errors.Join(err, n.Blobs.Delete(kept.Blob.Digest)) }",
		fault: "kill", finds: []string{"is not here", "no agent that is online has it", "off or out of reach", "has no outcome", "I16: ", "has open units"},
	},
	{
		name: "node.offer", what: "acknowledged reports are not sent to new stewards", file: "node/spread.go",
		before: "e := errand{records.Scope{Shard: shard, Reports: true}, records.Offering}", code: "if !self { continue }",
		fault: "stewards off", finds: []string{"I5: "},
	},
	{
		name: "steward.lease", what: "a lease counts as done", file: "steward/assign.go", before: "if available && !yield(bundle) {",
		code:  "available = available && len(r.leases.ended[bundle]) == 0",
		fault: "kill", finds: []string{"has open units", `gave "wrong`}, // a liar's is the only report
	},
	{
		name: "records.first", what: "the first report of a unit always wins", file: "records/ledgers.go", before: "if _, err := l.AddReport(id, r)",
		code: `for _, b := range r.Bundles {
			for _, u := range b.Units {
				if l.Unit(u.Unit, time.Now()).Status.String() == "accepted" { return }
			}
		}`,
		fault: "lying agent", finds: []string{"two stewards show", "does not see that outcomes differ"},
	},
}

// overlay writes the file with the bug, and returns the argument for go build -overlay.
func (b plantedBug) overlay(t *testing.T) string {
	t.Helper()
	original, err := filepath.Abs(filepath.Join("../../../agent/peer", b.file))
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(original)
	if n := strings.Count(string(source), b.before); err != nil || n != 1 {
		t.Fatalf("cannot plant %s: %s contains %q %d times (%v)", b.name, b.file, b.before, n, err)
	}
	dir := t.TempDir()
	changed, overlay := filepath.Join(dir, "bug.go"), filepath.Join(dir, "overlay.json")
	list, err := json.Marshal(map[string]map[string]string{"Replace": {original: changed}})
	source = []byte(strings.Replace(string(source), b.before, b.code+"\n"+b.before, 1))
	if err := errors.Join(err, os.WriteFile(changed, source, 0o600), os.WriteFile(overlay, list, 0o600)); err != nil {
		t.Fatal(err)
	}
	return overlay
}

// build runs a go command on the source with the bug.
func (b plantedBug) build(t *testing.T, command string, args ...string) {
	t.Helper()
	cmd := exec.Command("go", append([]string{command, "-overlay", b.overlay(t)}, args...)...)
	cmd.Dir = filepath.FromSlash("../../..")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", b.name, err, out)
	}
}

// TestPlantedBugsCompile fails when a change to the product outdates an overlay.
func TestPlantedBugsCompile(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, bug := range plantedBugs {
		bug.build(t, "build", "./agent/peer/"+filepath.Dir(bug.file))
	}
}

// TestPlanted checks that a simulated hour with the right fault finds each planted bug. With PLANTED=one, only the first
// bug is planted.
func TestPlanted(t *testing.T) {
	testenv.Nightly(t)
	bugs := plantedBugs
	if os.Getenv("PLANTED") == "one" {
		bugs = bugs[:1]
	}
	for _, bug := range bugs {
		t.Run(bug.name, func(t *testing.T) {
			sim := filepath.Join(t.TempDir(), "gridtest.exe")
			bug.build(t, "test", "-c", "-vet=off", "-o", sim, "./coordinator/internal/gridtest")
			for seed := firstPlanted; ; seed++ {
				out, err := hourWith(t, sim, bug.fault, seed)
				switch {
				case err == nil && seed < lastPlanted:
					continue // the fault may have struck where the bug does no harm
				case err == nil:
					t.Fatalf("%s, and no hour finds it", bug.what)
				case !slices.ContainsFunc(bug.finds, func(says string) bool { return strings.Contains(out, says) }):
					t.Errorf("%s, and hour %d fails for something else: %v\n%s", bug.what, seed, err, out)
				}
				return
			}
		})
	}
}

// hourWith simulates an hour with a bug and a fault, and returns what it said.
func hourWith(t *testing.T, sim, fault string, seed int) (string, error) {
	t.Helper()
	run := exec.Command(sim, "-test.run", "^TestChaos$", "-test.v")
	run.Dir = t.TempDir()
	run.Env = append(os.Environ(), "CHAOS_HOURS=1", "CHAOS_SEEDS=1", "CHAOS_FAULT="+fault, fmt.Sprint("CHAOS_SEED=", seed))
	out, err := run.CombinedOutput()
	return string(out), err
}
