package e2e_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// repairRound is longer than the period of a steward's full rounds of repair, including its jitter.
const repairRound = 280 * time.Second

// TestMixedPoolOnTwoSubnets runs file jobs on agents of both versions, and kills one of the agents.
func TestMixedPoolOnTwoSubnets(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	const files, fileSize = 12, 1 << 20
	versions := []string{releasedPrograms(t), ""}
	g := mixedSubnetsGrid(t, versions)
	var ids []jobs.JobID
	for i := range 4 { // Each job has its own stewards, which are likely to include both versions.
		name := fmt.Sprint("job", i)
		writeRandomText(t, g, files, fileSize)
		if err := os.Rename(g.path("data"), g.path(name)); err != nil {
			t.Fatal(err)
		}
		g.put(g.path(name+".yaml"), fmt.Sprintf(
			"name: %s\ncommand: [sh, -c, 'sleep 5; tr a-z A-Z <$0 >upper', '${file}']\nunits: {files: %[1]s/*}\nbundle: 1\n", name))
		g.programs = versions[i%2]
		ids = append(ids, g.submit(g.path(name+".yaml")))
	}
	for _, a := range g.agents {
		g.must("gridagent", "resume", "--state", a.state)
	}
	victim := g.agents[len(g.agents)-1]
	g.until("the victim runs a unit after the first results", func() bool {
		return g.status("job0").Accepted > 0 && len(g.agentStatus(victim).Units) > 0
	})
	victim.kill()
	g.agents = g.agents[:len(g.agents)-1]
	var packs []string
	ranOn := map[jobs.AgentID]bool{}
	for _, id := range ids {
		g.must("gridctl", "wait", id.String())
		for _, r := range g.allReports(id) {
			if ranOn[r.Author] = true; r.Pack.Size > 0 {
				packs = append(packs, r.Pack.Digest.String())
			}
		}
	}
	if len(ranOn) <= 4 || len(packs) == 0 {
		t.Fatalf("%d agents made %d packs; expected agents of both versions", len(ranOn), len(packs))
	}

	// The replicas of an absent agent still count for days. An emptied disk makes sure that there is something to repair.
	emptied := g.agents[0]
	emptied.stop()
	if err := os.RemoveAll(filepath.Join(emptied.state, "blobs")); err != nil {
		t.Fatal(err)
	}
	damaged := g.blobFiles()
	emptied.start()
	settled, sent := g.awaitQuietRound()
	t.Logf("%d blob files before repair, %d after; %d bytes sent in the quiet round", len(damaged), len(settled), sent)
	if sent > files*fileSize { // Gossip continues.
		t.Errorf("the agents sent %d bytes without storing a blob", sent)
	}
	repaired := false
	for _, pack := range packs {
		copies := 0
		for _, a := range g.agents {
			if path := filepath.Join(a.state, "blobs", pack); settled[path] != "" {
				copies, repaired = copies+1, repaired || damaged[path] == ""
			}
		}
		if copies < 2 {
			t.Errorf("pack %s has %d replicas online", pack, copies)
		}
	}
	if !repaired {
		t.Error("no pack was repaired")
	}

	// Results are fetched last, because fetched packs need no repair.
	for i, id := range ids {
		for v, programs := range versions {
			results := fmt.Sprintf("results%d-%d", i, v)
			g.programs = programs
			g.must("gridctl", "results", id.String(), "-d", results)
			for n := range files {
				unit := fmt.Sprintf("%06d", n)
				if g.read(results, "units", unit, "out", "upper") != strings.ToUpper(g.read(fmt.Sprint("job", i), unit+".txt")) {
					t.Errorf("%s: unit %d differs from a direct computation", results, n)
				}
			}
		}
	}
}

// mixedSubnetsGrid starts eight paused agents of alternating versions. The last two are in a subnet of their own.
func mixedSubnetsGrid(t *testing.T, versions []string) *grid {
	t.Helper()
	l := newLAN(t)
	g, _ := l.newGrid(patience + 4*repairRound)
	for i, subnet := range append(slices.Repeat([]byte{homeSubnet}, 6), farSubnet, farSubnet) {
		h := l.addHost(subnet)
		g.programs = versions[i%2]
		a := g.joinAgent(always, "--cores", "1", "--native", "--listen", h.addr.String()+":4781", "--lease-period", "2s", "--lease-ttl", "20s")
		a.on, a.executable = h.command, g.program("gridagent")
		a.env = []string{fmt.Sprintf("TZ=Etc/GMT%+d", time.Now().UTC().Hour()-12)} // Noon, because repair waits during rush hours.
		a.start()
		g.must("gridagent", "pause", "--state", a.state)
	}
	g.awaitEligible(len(g.agents))
	return g
}

// awaitQuietRound waits until no blob store has changed for a round. It returns the stores' files, and the bytes that the agents
// sent in that round. A round adds one replica to a blob, so repair must end within three.
func (g *grid) awaitQuietRound() (files map[string]string, sent int64) {
	g.t.Helper()
	began := time.Now()
	var changedAt time.Time
	g.until("repair has stopped", func() bool {
		time.Sleep(time.Second)
		if now := g.blobFiles(); !maps.Equal(now, files) {
			files, sent, changedAt = now, g.bytesSentOnLAN(), time.Now()
			g.t.Logf("%.0f s: %d blob files", time.Since(began).Seconds(), len(files))
		}
		if changedAt.Sub(began) > 3*repairRound {
			g.t.Fatal("the blob stores still change after three rounds of repair")
		}
		return time.Since(changedAt) > repairRound
	})
	return files, g.bytesSentOnLAN() - sent
}

// blobFiles returns the size and time of each agent's blob folder and of its entries, by path. Every write to a store changes the
// folder's time, even if it fails or replaces a blob.
func (g *grid) blobFiles() map[string]string {
	g.t.Helper()
	files := map[string]string{}
	for _, a := range g.agents {
		folder := filepath.Join(a.state, "blobs")
		paths, err := filepath.Glob(filepath.Join(folder, "*"))
		if err != nil {
			g.t.Fatal(err)
		}
		for _, path := range append(paths, folder) {
			if info, err := os.Stat(path); err == nil {
				files[path] = fmt.Sprint(info.Size(), info.ModTime())
			} else if !os.IsNotExist(err) {
				g.t.Fatal(err)
			}
		}
	}
	return files
}

// bytesSentOnLAN sums the counters of the agents' network interfaces.
func (g *grid) bytesSentOnLAN() (sum int64) {
	g.t.Helper()
	const sentColumn = 8
	for _, a := range g.agents {
		table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", a.cmd.Process.Pid))
		_, row, found := strings.Cut(string(table), lanAdapter+":")
		if !found {
			g.t.Fatalf("%s has no network counters: %v", a.name, err)
		}
		sent, err := strconv.ParseInt(strings.Fields(row)[sentColumn], 10, 64)
		if err != nil {
			g.t.Fatal(err)
		}
		sum += sent
	}
	return sum
}
