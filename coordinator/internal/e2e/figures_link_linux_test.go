package e2e_test

import (
	"encoding/binary"
	"math/rand/v2"
	"syscall"
	"testing"
)

const sortedFiles, sortedFileSize = 12, 5_000_000

// BenchmarkFiguresLink measures the compression of transfers. Two one-core agents sort 60 MB, from submit
// to results on disk. It needs root.
func BenchmarkFiguresLink(b *testing.B) {
	needDisk(b)
	f := &figures{}
	for _, data := range []struct {
		name    string
		content func(*rand.Rand, int) []byte
	}{{"text", flightRecords}, {"random", randomBytes}} {
		b.Run("slow/"+data.name, func(b *testing.B) {
			var durations, shares []float64
			for range benchRounds(b, rounds) {
				b.Run("run", func(b *testing.B) {
					seconds, share := sortOverSlowLink(b, data.content)
					durations, shares = append(durations, seconds), append(shares, share)
				})
			}
			if len(shares) == 0 {
				b.Skip("every run has failed or was skipped")
			}
			const plainSeconds = 2 * sortedFiles * sortedFileSize / slowLinkRate
			f.add("Sorting "+data.name+" at 40 Mbit/s: bytes on the link, relative to the inputs and results", "%.3f", middle(shares))
			f.add("The same: duration, relative to sending those uncompressed", "%.2f", middle(durations)/plainSeconds)
		})
	}
	f.print()
}

func randomBytes(random *rand.Rand, size int) (data []byte) {
	for len(data) < size {
		data = binary.LittleEndian.AppendUint64(data, random.Uint64())
	}
	return data[:size]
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

// sortOverSlowLink also returns the bytes on the submitter's link, relative to the inputs and results.
func sortOverSlowLink(b *testing.B, content func(*rand.Rand, int) []byte) (seconds, share float64) {
	l := newLAN(b)
	g, _ := l.newGrid(patience)
	for range 2 {
		l.addNativeAgent(g, "")
	}
	g.awaitEligible(2)
	laptop := l.addHost(homeSubnet)
	l.slowDown(laptop)
	g.submitFrom(laptop)
	seconds = g.timeSortJob(content)
	sent, received := laptop.traffic(b)
	return seconds, float64(sent+received) / (2 * sortedFiles * sortedFileSize)
}
