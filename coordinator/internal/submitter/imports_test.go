package submitter

import (
	"go/build"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestImportRules(t *testing.T) {
	const records = "idlegrid/agent/peer/records"
	upper := []string{"ctl", "serve", "deliver", "collect", "job"}
	rules := map[string][]string{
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
		"draft/offer":  append([]string{"gridclient"}, upper...),
		"draft":        append([]string{"gridclient"}, upper...),
	}
	for _, parent := range []string{"ctl", "gridclient", "results"} {
		for _, name := range packagesBelow(t, parent) {
			rules[parent+"/"+name] = rules[parent]
		}
	}
	rules["gridclient/connection"] = append([]string{"gridclient"}, rules["gridclient"]...) // The other parts build on it.
	for dir, forbidden := range rules {
		for _, path := range importDir(t, dir).Imports {
			if name, _, _ := strings.Cut(strings.TrimPrefix(path, prefix), "/"); slices.Contains(forbidden, name) || slices.Contains(forbidden, path) {
				t.Errorf("%s imports %s", dir, path)
			}
		}
	}
}

// The comment of each package below ctl ends with a sentence that names the others which it imports.
func TestCommandPackagesUseWhatTheirCommentsName(t *testing.T) {
	all := packagesBelow(t, "ctl")
	for _, name := range all {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join("ctl", name, "doc.go"), nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		_, sentence, _ := strings.Cut(strings.Join(strings.Fields(file.Doc.Text()), " "), "It may use ")
		named, imports := strings.Fields(strings.NewReplacer(",", "", ".", "").Replace(sentence)), importDir(t, "ctl/"+name).Imports
		for _, other := range all {
			if isImported := slices.Contains(imports, prefix+"ctl/"+other); isImported != slices.Contains(named, other) {
				t.Errorf("the comment of %s is wrong about %s (imported: %t)", name, other, isImported)
			}
		}
	}
}

const prefix = "idlegrid/coordinator/internal/submitter/"

func packagesBelow(t *testing.T, parent string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(parent)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.IsDir() && e.Name() != "testdata" {
			names = append(names, e.Name())
		}
	}
	return names
}

func importDir(t *testing.T, dir string) *build.Package {
	t.Helper()
	context := build.Default
	context.UseAllFiles = true // also those of other systems
	p, err := context.ImportDir(dir, 0)
	if err != nil {
		t.Fatal(err)
	}
	return p
}
