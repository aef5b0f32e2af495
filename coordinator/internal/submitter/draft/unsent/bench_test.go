package unsent

import (
	"fmt"
	"strings"
	"testing"
)

// BenchmarkFind checks a job with many input files, beside as many files that are not sent.
func BenchmarkFind(b *testing.B) {
	for _, files := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(files), func(b *testing.B) {
			var sent []string
			for n := range files {
				sent = append(sent, fmt.Sprintf("data/%d/%d.csv", n/1000, n))
			}
			names := strings.Join(sent, " ")
			j := Job{
				Dir: newFolder(b, names+" "+strings.ReplaceAll(names, ".csv", ".cal")), PerUnit: sent,
				Scripts: []Script{{"a.py", `glob.glob("data/**/*.csv"); open("settings.ini")`}},
			}
			for b.Loop() {
				if len(Find(j, nil)) == 0 {
					b.Fatal("the glob was not found")
				}
			}
		})
	}
}
