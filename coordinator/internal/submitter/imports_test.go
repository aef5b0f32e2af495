package submitter

import (
	"go/build"
	"slices"
	"strings"
	"testing"
)

func TestImportRules(t *testing.T) {
	const records = "idlegrid/agent/peer/records"
	upper := []string{"ctl", "serve", "deliver", "collect", "job"}
	for dir, forbidden := range map[string][]string{
		"ctl":          {"reuse", records},
		"serve":        {"reuse", records, "ctl"},
		"../../client": {"reuse", records, "ctl", "serve"},
		"../browse":    {"reuse", "ctl", "serve", "deliver"}, // It needs records to ask the stewards for failed units.
		"pending":      {records, "gridclient", "job", "ctl", "serve"},
		"deliver":      {records, "ctl", "serve"},
		"collect":      {records, "reuse", "ctl", "serve", "deliver"},
		"job":          upper[:4],
		"gridclient":   append([]string{"reuse", "results", "draft", "verify"}, upper...),
		"results":      append([]string{"gridclient", "reuse"}, upper...),
		"reuse":        append([]string{"gridclient"}, upper...),
		"verify":       append([]string{"gridclient"}, upper...),
		"local":        append([]string{"gridclient"}, upper...),
		"warnings":     append([]string{"gridclient", "draft"}, upper...),
		"offer":        append([]string{"gridclient", "draft"}, upper...),
		"draft":        append([]string{"gridclient"}, upper...),
	} {
		context := build.Default
		context.UseAllFiles = true // also those of other systems
		p, err := context.ImportDir(dir, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range p.Imports {
			if slices.Contains(forbidden, strings.TrimPrefix(path, "idlegrid/coordinator/internal/submitter/")) {
				t.Errorf("%s imports %s", dir, path)
			}
		}
	}
}
