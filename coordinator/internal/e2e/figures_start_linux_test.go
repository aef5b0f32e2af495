package e2e_test

import (
	"fmt"
	"os"
	"testing"

	"idlegrid/coordinator/internal/benchsize"
)

// BenchmarkFiguresStart compares a one-line job of one unit in a folder of unrelated files with the same job in an empty folder.
func BenchmarkFiguresStart(b *testing.B) {
	g, f, files := nativeGrid(b, 1), &figures{}, benchsize.Scale(b, 100_000, benchsize.Room{Memory: 0.2, Files: 0.1})
	folders := []string{"empty", "large"}
	for _, folder := range folders {
		g.put(g.path(folder, "run.sh"), "echo $1\n")
	}
	for i := range files {
		if err := os.WriteFile(g.path("large", fmt.Sprintf("%06d.dat", i)), nil, 0o600); err != nil {
			b.Fatal(err)
		}
	}
	for what, flag := range map[string]string{"the whole job": "--replace", "its --dry-run": "--dry-run"} {
		seconds := map[string][]float64{}
		for range benchRounds(b, 7) {
			for _, folder := range folders {
				seconds[folder] = append(seconds[folder], timed(func() {
					if out := g.runIn(g.path(folder), "gridctl", "parallel", flag, "sh", "run.sh", ":::", "1"); out.code != 0 {
						b.Fatal(out.stderr)
					}
				}))
			}
		}
		empty, large := middle(seconds["empty"]), middle(seconds["large"])
		f.add(fmt.Sprintf("time beside %d files, relative to none: %s", files, what), "%.2f (%.2f s and %.2f s)", large/empty, large, empty)
	}
	f.print()
}
