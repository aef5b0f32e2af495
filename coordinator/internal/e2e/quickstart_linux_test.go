package e2e_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	// documentedFile matches a code block whose first line is a comment with its file name.
	documentedFile = regexp.MustCompile("(?s)```\\w+\n# (\\S+)\n(.*?)```")
	// documentedCommand matches an indented gridctl command, without its comment.
	documentedCommand = regexp.MustCompile(`(?m)^    gridctl ([^#\n]+)`)
)

// followPage writes the files that a page shows into the grid's folder and runs its gridctl commands, except for the login.
func (g *grid) followPage(name string) {
	g.t.Helper()
	page, err := os.ReadFile(filepath.Join("../../..", name))
	if err != nil {
		g.t.Fatal(err)
	}
	for _, file := range documentedFile.FindAllSubmatch(page, -1) {
		if err := os.WriteFile(g.path(string(file[1])), file[2], 0o600); err != nil {
			g.t.Fatal(err)
		}
	}
	for _, line := range documentedCommand.FindAllStringSubmatch(string(page), -1) {
		if args := strings.Fields(line[1]); args[0] != "login" {
			g.must("gridctl", args...)
		}
	}
}

// checkQuickStarts follows the README and the submitter's guide, with the data of the delays example.
func (g *grid) checkQuickStarts() {
	g.t.Helper()
	if err := os.CopyFS(g.dir, os.DirFS(filepath.Join(examples, "delays"))); err != nil {
		g.t.Fatal(err)
	}
	g.followPage("README.md")
	if table := g.read("delays.csv"); !strings.Contains(table, `data/ORD.csv,accepted,,"ORD,1095,`) {
		g.t.Errorf("the README's table:\n%s", table)
	}
	g.followPage("deploy/docs/submit.md")
	if table := g.read("counts.csv"); !strings.Contains(table, "data/ORD.csv,accepted,,1096") {
		g.t.Errorf("the guide's table:\n%s", table)
	}
}
