package jobfile

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func BenchmarkLoadShellUnits(b *testing.B) {
	for _, c := range []struct{ name, script, line string }{
		{"one-line", "python fit.py ${line} | sort > out", "%d"},
		{"one-line-variable", `python fit.py "$GRID_PARAM_line" | sort > out`, "%d"},
		{"list-of-lines", "${line}", "python fit.py %d | sort > out"},
		{"list-of-modules", "${line}", "python -m fit %d | sort > out"},
		{"list-of-scripts", "${line}", "bash run.sh fit.py %d"},
	} {
		for _, units := range []int{5000, 50_000} {
			b.Run(fmt.Sprint(c.name, "/", units), func(b *testing.B) {
				var lines []byte
				for n := range units {
					lines = fmt.Appendf(lines, c.line+"\n", n)
				}
				dir := b.TempDir()
				if err := os.CopyFS(dir, fstest.MapFS{
					"fit.py": {Data: []byte("import helper")}, "helper.py": {}, "lines.txt": {Data: lines}, "out/old.txt": {},
					"run.sh": {Data: []byte(strings.Repeat("python $1 $2 | sort >> out\n", 100))},
				}); err != nil {
					b.Fatal(err)
				}
				job := "name: j\ninputs: [fit.py, run.sh]\nunits: {lines: lines.txt}\ncommand: [sh, -c, '" + c.script + "']"
				for b.Loop() {
					if spec, err := Finished(Read(strings.NewReader(job), "job.yaml", dir)); err != nil || !slices.Contains(spec.Imports, "helper.py") {
						b.Fatal(spec, err)
					}
				}
			})
		}
	}
}
