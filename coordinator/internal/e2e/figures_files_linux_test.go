package e2e_test

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/coordinator/internal/benchsize"
)

// BenchmarkFiguresFiles compares jobs that read and write files with xargs -P2: two one-core agents, from submit to results on
// disk. BENCH_SCALE multiplies the number of files, and BENCH_ROUNDS sets the number of comparisons.
func BenchmarkFiguresFiles(b *testing.B) {
	f := &figures{}
	b.Run("small", func(b *testing.B) {
		f.filesAgainstXargs(b, "gzip", benchsize.Scale(b, 1000, benchsize.Room{Memory: 0.3, Files: 1.5}), 200_000)
	})
	b.Run("large", func(b *testing.B) {
		f.filesAgainstXargs(b, "gzip -1", benchsize.Scale(b, 40, benchsize.Room{Memory: 0.3, Files: 5.5}), 20_000_000)
	})
	f.print()
}

// BenchmarkFiguresOverhead measures the CPU time and the bytes of the grid's own processes, for the jobs of BenchmarkFiguresFiles
// and for one with 100,000 tiny files. It takes the same environment variables.
func BenchmarkFiguresOverhead(b *testing.B) {
	needDisk(b)
	f := &figures{}
	filtered := func(b *testing.B, filter string, files int, size int64) {
		f.jobOverhead(b, describeFilterJob(filter, files, size), func(g *grid) {
			writeRandomText(b, g, files, size)
			g.writeData("job.yaml", filterJob(filter))
		})
	}
	b.Run("small", func(b *testing.B) {
		filtered(b, "gzip", benchsize.Scale(b, 1000, benchsize.Room{Memory: 0.3, Files: 1.5}), 200_000)
	})
	b.Run("large", func(b *testing.B) {
		filtered(b, "gzip -1", benchsize.Scale(b, 40, benchsize.Room{Memory: 0.3, Files: 5.5}), 20_000_000)
	})
	b.Run("tiny", func(b *testing.B) {
		folders := benchsize.Scale(b, 100, benchsize.Room{Memory: 0.4, Files: 0.7})
		f.jobOverhead(b, fmt.Sprintf("%d tiny files", folders*filesPerFolder), func(g *grid) { g.writeTinyFilesJob("job.yaml", folders) })
	})
	f.print()
}

// filterJob returns a job that passes each file of "data" through a filter.
func filterJob(filter string) []byte {
	return fmt.Appendf(nil, "name: files\ncommand: [sh, -c, '%s <$0 >out.gz', '${file}']\nunits: {files: data/*}\n", filter)
}

func describeFilterJob(filter string, files int, size int64) string {
	return fmt.Sprintf("%d files of %g MB through `%s`", files, float64(size)/1e6, filter)
}

// benchSetting returns the positive number in an environment variable, or the default if the variable is not set.
func benchSetting(b *testing.B, name string, standard float64) float64 {
	text := os.Getenv(name)
	if text == "" {
		return standard
	}
	value, err := strconv.ParseFloat(text, 64)
	if err != nil || value <= 0 {
		b.Fatalf("%s=%s: expected a positive number", name, text)
	}
	return value
}

func benchRounds(b *testing.B, standard int) int {
	return max(1, int(benchSetting(b, "BENCH_ROUNDS", float64(standard))))
}

// filesAgainstXargs compares each job with the mean of the xargs runs before and after it. Every round has new file contents and
// a new grid, so no upload is skipped and the disk holds the data of one round only.
func (f *figures) filesAgainstXargs(b *testing.B, filter string, files int, size int64) {
	needDisk(b)
	var direct []float64
	var runs []jobUsage
	comparisons := benchRounds(b, rounds)
	for round := range comparisons {
		ok := b.Run(fmt.Sprint("round", round), func(b *testing.B) {
			g := nativeGridOf(patientGrid(b, 4*time.Hour), 2)
			g.must("gridctl", "submit", g.nativeJob("warm", "true", 2), "--wait")
			writeRandomText(b, g, files, size)
			g.writeData("files.yaml", filterJob(filter))
			direct = append(direct, filterWithXargs(b, g, filter))
			runs = append(runs, g.measureJob("files.yaml"))
			if round == comparisons-1 {
				direct = append(direct, filterWithXargs(b, g, filter))
			}
		})
		if !ok || len(runs) <= round {
			return
		}
	}
	f.addComparison(describeFilterJob(filter, files, size), direct, runs)
}

// needDisk fails if temporary files are in memory, where writes and syncs cost almost nothing.
func needDisk(b *testing.B) {
	var stat unix.Statfs_t
	if err := unix.Statfs(os.TempDir(), &stat); err != nil {
		b.Fatal(err)
	}
	if stat.Type == unix.TMPFS_MAGIC {
		b.Fatalf("%s is in memory: set TMPDIR to a folder on a disk", os.TempDir())
	}
}

// writeRandomText fills the folder "data" with files that gzip shrinks by a quarter.
func writeRandomText(t testing.TB, g *grid, files int, size int64) {
	if err := os.Mkdir(g.path("data"), 0o700); err != nil {
		t.Fatal(err)
	}
	random := mathrand.NewChaCha8([32]byte([]byte(rand.Text() + rand.Text())))
	raw := make([]byte, 3<<16)
	for n := range files {
		file, err := os.Create(g.path("data", fmt.Sprintf("%06d.txt", n)))
		for left := size; err == nil && left > 0; left -= int64(len(raw) / 3 * 4) {
			if _, err = io.ReadFull(random, raw); err == nil {
				text := base64.StdEncoding.AppendEncode(nil, raw)
				_, err = file.Write(text[:min(left, int64(len(text)))])
			}
		}
		if err := errors.Join(err, file.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

// filterWithXargs returns how many seconds xargs takes to pass each file of "data" through a filter into a new file.
func filterWithXargs(b *testing.B, g *grid, filter string) float64 {
	xargs := exec.Command("sh", "-ec", fmt.Sprintf(`mkdir xargs; ls data | xargs -n1 -P2 sh -c '%s <data/$0 >xargs/$0.gz'`, filter))
	xargs.Dir = g.dir
	unix.Sync()
	seconds := timed(func() { command(b, xargs) })
	if err := os.RemoveAll(g.path("xargs")); err != nil {
		b.Fatal(err)
	}
	return seconds
}

// addComparison adds the rows for jobs that each ran between two runs of xargs.
func (f *figures) addComparison(what string, direct []float64, runs []jobUsage) {
	var ratios []float64
	for i, run := range runs {
		ratios = append(ratios, (direct[i]+direct[i+1])/2/run.seconds)
	}
	f.add(what+": speed relative to xargs", "%.3f (%.2f to %.2f; grid: %.1f s, xargs: %.1f s)",
		middle(ratios), slices.Min(ratios), slices.Max(ratios), medianOf(runs, func(u jobUsage) float64 { return u.seconds }), middle(direct))
	f.addUsage(runs)
}
