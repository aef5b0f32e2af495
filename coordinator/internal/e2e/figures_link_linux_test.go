package e2e_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

const sortedFiles, sortedFileSize = 12, 5_000_000

// BenchmarkFiguresLink measures the compression of transfers, beside the newest release. Two one-core agents sort 60 MB, from submit
// to results on disk. The parts with a slow link need root.
func BenchmarkFiguresLink(b *testing.B) {
	needDisk(b)
	f := &figures{}
	for _, data := range []struct {
		name    string
		content func(*rand.Rand, int) []byte
	}{{"text", flightRecords}, {"random", randomBytes}} {
		b.Run("slow/"+data.name, func(b *testing.B) {
			var shares []float64
			own, old := measureBothVersions(b, func(b *testing.B, programs string) float64 {
				seconds, share := sortOverSlowLink(b, programs, data.content)
				if programs == "" {
					shares = append(shares, share)
				}
				return seconds
			})
			f.addRatios("Sorting "+data.name+" at 40 Mbit/s: speed relative to the release", old, own)
			const plainSeconds = 2 * sortedFiles * sortedFileSize / slowLinkRate
			f.add("The same: bytes on the link, relative to the inputs and results", "%.3f", middle(shares))
			f.add("The same: duration, relative to sending those uncompressed", "%.2f", middle(own)/plainSeconds)
		})
		b.Run("loopback/"+data.name, func(b *testing.B) {
			own, old := measureBothVersions(b, func(b *testing.B, programs string) float64 {
				g := emptyGridOf(b, patience, programs)
				g.coordinator.start()
				g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
				return nativeGridOf(g, 2).timeSortJob(data.content)
			})
			f.addRatios("Sorting "+data.name+" on loopback: speed relative to the release", old, own)
		})
	}
	b.Run("memory", func(b *testing.B) {
		own, old := measureBothVersions(b, peakWithTransfers)
		f.addRatios("An agent's peak memory with 16 transfers, relative to the release", own, old)
	})
	f.print()
}

func randomBytes(random *rand.Rand, size int) (data []byte) {
	for len(data) < size {
		data = binary.LittleEndian.AppendUint64(data, random.Uint64())
	}
	return data[:size]
}

// measureBothVersions measures this tree's programs and the newest release's in turn, each time in a sub-benchmark of its own.
func measureBothVersions(b *testing.B, measure func(b *testing.B, programs string) float64) (own, released []float64) {
	versions := []string{"", releasedPrograms(b, newestRelease)}
	var results [2][]float64
	for round := range benchRounds(b, rounds) {
		for _, v := range []int{round % 2, 1 - round%2} {
			b.Run("run", func(b *testing.B) { results[v] = append(results[v], measure(b, versions[v])) })
			if len(results[v]) <= round {
				b.Skip("a run has failed or was skipped")
			}
		}
	}
	return results[0], results[1]
}

// addRatios adds a row with the median of the quotients.
func (f *figures) addRatios(what string, dividends, divisors []float64) {
	var ratios []float64
	for i := range dividends {
		ratios = append(ratios, dividends[i]/divisors[i])
	}
	f.add(what, "%.2f (%.2f to %.2f; %.1f / %.1f)", middle(ratios), slices.Min(ratios), slices.Max(ratios), middle(dividends), middle(divisors))
}

// timeSortJob returns the seconds that a checked job takes.
func (g *grid) timeSortJob(content func(*rand.Rand, int) []byte) float64 {
	g.t.Helper()
	g.must("gridctl", "submit", g.nativeJob("warm", "true", 2), "--wait")
	g.writeSortJob("sort", sortedFiles, sortedFileSize, content)
	syscall.Sync()
	seconds := timed(func() { g.must("gridctl", "submit", "sort.yaml", "--wait") })
	g.checkSorted("sort")
	return seconds
}

// lanGridOf starts a grid of one version on a new LAN, and returns its agents' hosts too.
func lanGridOf(b *testing.B, programs string, agents int) (l *lan, g *grid, hosts []*lanHost) {
	l = newLAN(b)
	g, _ = l.newGridOf(patience, programs)
	for range agents {
		hosts = append(hosts, l.addNativeAgent(g, programs))
	}
	g.awaitEligible(agents)
	return l, g, hosts
}

// sortOverSlowLink also returns the bytes on the submitter's link, relative to the inputs and results.
func sortOverSlowLink(b *testing.B, programs string, content func(*rand.Rand, int) []byte) (seconds, share float64) {
	l, g, _ := lanGridOf(b, programs, 2)
	laptop := l.addHost(homeSubnet)
	l.slowDown(laptop)
	g.submitFrom(laptop)
	seconds = g.timeSortJob(content)
	sent, received := laptop.traffic(b)
	return seconds, float64(sent+received) / (2 * sortedFiles * sortedFileSize)
}

// peakWithTransfers returns the peak memory, in MiB, of an agent behind a slow link. It receives a job's inputs, and then sends 16 of
// them at once.
func peakWithTransfers(b *testing.B, programs string) float64 {
	const transfers, perClient = 16, 4
	l, g, hosts := lanGridOf(b, programs, 1)
	l.slowDown(hosts[0])
	g.writeSortJob("sort", transfers, 3<<20, flightRecords)
	job := g.submit(g.path("sort.yaml"))
	g.must("gridctl", "wait", job.String())
	agent := slices.DeleteFunc(g.members(g.agents[0]), func(m peer.Member) bool { return m.Role != peer.Agent })
	var downloads errgroup.Group
	for first := 0; first < transfers; first += perClient {
		g.submitter = fmt.Sprint("operator", first) // A peer limits the transfers of each login.
		g.must("gridctl", "login", g.token("--role", "operator", "--owner", g.submitter))
		login, err := g.login()
		if err != nil {
			b.Fatal(err)
		}
		d := g.dialerOf(login)
		defer d.Close()
		client := blobs.NewClient(blobs.NewMemory(0), d, login.Key)
		for n := first; n < first+perClient; n++ {
			input := []byte(g.read("sort", fmt.Sprintf("%06d", n)))
			downloads.Go(func() error {
				discard := func() (io.Writer, error) { return io.Discard, nil }
				return client.FetchTo(g.ctx, job, jobs.Blob{Digest: jobs.DigestOf(input), Size: int64(len(input))}, agent, discard)
			})
		}
	}
	if err := downloads.Wait(); err != nil {
		b.Fatal(err)
	}
	return float64(peakOf(g.agents[0].cmd.Process.Pid))
}
