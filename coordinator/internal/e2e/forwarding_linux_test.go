package e2e_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// TestForwardingBesideRelease passes inputs along chains of replicas in pools that mix this tree's programs with those of the
// last release.
func TestForwardingBesideRelease(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const current = ""
	released := releasedPrograms(t)
	for _, c := range []struct {
		name        string
		coordinator string // and gridctl
		agents      []string
	}{
		// Any three of these agents include both versions, so every chain has a hop between them.
		{"mixed agents", current, []string{released, current, released, current}},
		{"released coordinator", released, []string{current, current, current, current}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g := emptyGridOf(t, 3*time.Minute, c.coordinator)
			g.needSandbox()
			g.coordinator.flags = []string{"--log-level", "debug"}
			g.coordinator.start()
			g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
			for _, g.programs = range c.agents {
				g.addAgent(always, "--cores", "1", "--native", "--log-level", "debug")
			}
			g.programs = c.coordinator
			g.awaitEligible(len(c.agents))
			testForwarding(t, g)
		})
	}
}

func testForwarding(t *testing.T, g *grid) {
	const (
		inputs = 24
		size   = 3 << 20
		// A chain needs one copy. An agent may also fetch an input for a unit before the input has its holders.
		maxCopies = 1.5
	)
	writeRandomText(t, g, inputs, size)
	g.writeData("forward.yaml", []byte("name: forward\ncommand: [sha256sum, '${file}']\nunits: {files: data/*}\n"))
	g.must("gridctl", "run", "forward.yaml", "-d", "direct")

	written := func() float64 { return g.processIO(fmt.Sprint("/proc/", g.coordinator.cmd.Process.Pid)).written }
	before := written()
	id := g.submit("forward.yaml")
	g.must("gridctl", "results", id.String(), "--wait", "-d", "results")
	g.sameUnits("results", "direct")

	g.until("the job is handed over", func() bool {
		_, ok := g.coordinator.logged(`msg="handed over"`)
		return ok
	})
	members := g.members(g.coordinator)
	for n := range inputs {
		digest := jobs.Digest(sha256.Sum256([]byte(g.read("data", fmt.Sprintf("%06d.txt", n)))))
		// A copy that another agent has fetched for a unit does not count.
		holders := peer.Holders(digest, members, peer.Copies)
		if len(holders) != peer.Copies {
			t.Fatalf("input %d has %d holders", n, len(holders))
		}
		for _, m := range holders {
			holder := g.agent(m.ID)
			g.until(fmt.Sprintf("%s has input %d", holder.name, n), func() bool { return holder.hasBlob(digest) })
		}
	}
	copies := (written()-before)/(inputs*size) - 1 // The coordinator also writes each input to its disk once.
	t.Logf("the coordinator sent %.2f copies", copies)
	if copies < 0.95 || copies > maxCopies {
		t.Errorf("the coordinator sent %.2f copies of the inputs, expected 1 to %g", copies, maxCopies)
	}
	for _, d := range append([]*daemon{g.coordinator}, g.agents...) {
		for line := range strings.Lines(d.log()) {
			for _, symptom := range []string{"stalled", "no progress", "too slow", "cannot hand a job over"} {
				if strings.Contains(line, symptom) {
					t.Errorf("%s logged: %s", d.name, line)
				}
			}
		}
	}
}

// hasBlob reports whether an agent has a blob on disk. A damaged one fails the test.
func (d *daemon) hasBlob(digest jobs.Digest) bool {
	d.g.t.Helper()
	stored, err := os.ReadFile(filepath.Join(d.state, "blobs", digest.String()))
	if errors.Is(err, fs.ErrNotExist) {
		return false
	}
	if err != nil || sha256.Sum256(stored) != digest {
		d.g.t.Fatalf("%s: blob %s is unreadable or damaged: %v", d.name, digest, err)
	}
	return true
}
