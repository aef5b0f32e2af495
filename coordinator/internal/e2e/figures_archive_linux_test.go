package e2e_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/benchsize"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// BenchmarkFiguresArchive gives a coordinator the jobs that twenty people have sealed in two weeks, and lets a new agent catch up.
// The coordinator rebuilds its audit log meanwhile, so the grid is never idle.
func BenchmarkFiguresArchive(b *testing.B) {
	const people, days = 20, 14
	count := benchsize.Scale(b, people*days*500, benchsize.Room{Memory: 1.9, Files: 2.3})
	g, f := patientGrid(b, time.Hour), &figures{}
	g.generateArchive(people, count, days*24*time.Hour)
	start := time.Now()
	nativeGridOf(g, 1)
	agent := g.agents[0]
	g.measureJob(g.nativeJob("during", "true", 1), "--seal")
	f.add("Seconds until a new agent has run a job", "%.0f", time.Since(start).Seconds())
	g.until("the agent has all jobs", func() bool { return g.agentStatus(agent).LiveJobs > count })
	f.add(fmt.Sprintf("Its catch-up of %d jobs: seconds; CPU-seconds", count), "%.0f; %.0f", time.Since(start).Seconds(), agent.exactCPU().Seconds())
	used, _ := g.processTotals(agent.cmd.Process.Pid)
	f.add("Its writes meanwhile, kB for each job", "%.0f", used.written/1000/float64(count))
	f.add("Its peak memory, MiB", "%d", agent.peakMiB())
	for _, d := range []*daemon{agent, g.coordinator} {
		d.stop()
		d.start()
		f.add("CPU-seconds of a restart of "+d.name, "%.1f", d.exactCPU().Seconds())
	}
	g.awaitEligible(1)
	f.add("A one-unit job, CPU-seconds of all processes", "%.2f", g.measureJob(g.nativeJob("after", "true", 1), "--seal").totalCPU())
	f.add("The agent's peak memory since its restart, MiB", "%d", agent.peakMiB())
	file, err := os.Stat(filepath.Join(agent.state, "records.db"))
	if err != nil {
		b.Fatal(err)
	}
	f.add("Its records on disk, kB for each job", "%.1f", float64(file.Size())/1000/float64(count))
	f.print()
}

func (d *daemon) peakMiB() int {
	_, rest, _ := strings.Cut(d.g.readProc(fmt.Sprintf("/proc/%d/status", d.cmd.Process.Pid)), "VmHWM:")
	return d.g.number(strings.Fields(rest)[0]) / 1024
}

// generateArchive writes sealed jobs with their tallies into the coordinator's records. None expires within an hour.
func (g *grid) generateArchive(people, count int, period time.Duration) {
	var users []*identity.Identity
	for i := range people {
		user, _ := g.enrolled(identity.Grant{Role: peer.Submitter, Owner: fmt.Sprint("submitter", i)})
		users = append(users, user)
	}
	g.coordinator.flags = append(g.coordinator.flags, "--listen", g.coordinator.addresses().Grid)
	g.coordinator.stop()
	self, store := g.openCoordinatorRecords()
	store.DB().NoSync = true
	var offers []records.WithChains
	for i := range count {
		created := time.Now().Add(period/time.Duration(count)*time.Duration(i) - period).Truncate(time.Second)
		offers = append(offers, g.archivedJob(users[i%people], self, fmt.Sprint("job-", i), created, period+time.Hour)...)
		if len(offers) >= 3000 || i == count-1 {
			if _, refused, err := store.Add(g.ctx, offers, false); err != nil || len(refused) > 0 {
				g.t.Fatal(refused, err)
			}
			offers = nil
		}
	}
	if err := store.Close(); err != nil {
		g.t.Fatal(err)
	}
	g.coordinator.start()
}

// archivedJob returns the records of a job on which eight PCs have worked.
func (g *grid) archivedJob(user, coordinator *identity.Identity, name string, created time.Time, keep time.Duration) []records.WithChains {
	m := manifest.Manifest{
		Name: name, Submitter: user.ID(), Runtime: manifest.RuntimeWasm, Program: jobs.Blob{Digest: jobs.DigestOf([]byte(name)), Size: 1},
		Args: []string{strings.Repeat("x", 200)}, Units: 64, Bundle: 1, Quorum: 1, Memory: 64 << 20, Timeout: time.Hour, SuccessCodes: []uint32{0},
		Created: created, Expires: created.Add(keep), MinVersion: 1,
	}
	payload, encodeErr := m.Encode()
	admitted := record.Sign(record.TypeManifest, payload, user.Key)
	admitted.Countersign(coordinator.Key)
	id, chains := jobs.JobID(admitted.ID()), [][][]byte{user.Chain, coordinator.Chain}
	seal := record.Sign(record.TypeSeal, (&record.Seal{Job: id}).Encode(), user.Key)
	tally, err := records.SignTally(&gridv1.Tally{Job: id[:], Archived: created.Unix(), Shards: []*gridv1.ShardTally{{
		AuthorChecksums: make([]uint32, 8), Keepers: [][]byte{id[:], id[:], id[:]},
		Account: []*gridv1.HourlySpend{{Hour: record.HourOf(created), Spend: &gridv1.Spend{UsefulUs: 1e9, OverheadUs: 1e6, AcceptedRuns: 64}}},
	}}}, coordinator)
	if err := errors.Join(encodeErr, err); err != nil {
		g.t.Fatal(err)
	}
	return []records.WithChains{{Record: records.Record{Envelope: admitted}, Chains: chains}, {Record: records.Record{Envelope: seal}, Chains: chains[:1]}, tally}
}
