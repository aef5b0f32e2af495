package unsent

import (
	"strings"
	"testing"
)

func describe(found []Missing) string {
	var lines []string
	for _, m := range found {
		lines = append(lines, m.Name+": "+m.Reason)
	}
	return strings.Join(lines, "; ")
}

func TestResultsSettleMentions(t *testing.T) {
	dir := newFolder(t, projectFiles)
	newReview := func() *Review {
		script := `open("settings.ini"); open("report.csv"); os.listdir("out"); glob.glob("data/*.csv")`
		return &Review{Dir: dir, Mentioned: Find(Job{Dir: dir, Scripts: []Script{{"a.py", script}}}, nil)}
	}
	first, later := newReview(), newReview()
	first.Add([]string{"report.csv"})
	first.Add([]string{"out/june.txt"})
	later.Continue(first)
	for _, r := range []*Review{first, later} {
		if got := describe(r.Mentioned); got != "data/*.csv: mentioned in a.py; settings.ini: mentioned in a.py" {
			t.Errorf("got %s", got)
		}
	}
}
