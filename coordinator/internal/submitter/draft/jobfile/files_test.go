package jobfile

import (
	"testing"

	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

func TestFileLimits(t *testing.T) {
	names := func(n int) map[string]bool {
		all := make(map[string]bool, n)
		for i := range n {
			all[string(rune(0x10000+i))] = true
		}
		return all
	}
	shared := map[string]string{}
	for name := range names(manifest.MaxSharedFiles) {
		shared[name] = ""
	}
	body, _ := yamlfile.Parse([]byte("a: b"), "a job.yaml")
	l, field := &fileSet{keyReader: &keyReader{Reader: &yamlfile.Reader{}}, shared: shared, perUnit: names(manifest.MaxFiles - manifest.MaxSharedFiles)}, yamlfile.Field{Node: body}
	atLimit := l.withinFileLimit(field)
	l.perUnit["x"] = true
	tooMany := !l.withinFileLimit(field)
	l.perUnit, l.shared["x"] = nil, ""
	if !atLimit || !tooMany || l.withinFileLimit(field) || l.Problems[0].Hint == "" || l.Problems[1].Hint == "" {
		t.Errorf("at the limit: %t; problems: %v", atLimit, l.Problems)
	}
}
