package e2e_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	// documentedFile matches a code block whose first line is a comment with its file name.
	documentedFile = regexp.MustCompile("(?s)```\\w+\n# (\\S+)\n(.*?)```")
	// documentedCommand matches a gridctl command that is indented or follows a prompt, without its comment.
	documentedCommand = regexp.MustCompile(`(?m)^(?:    |\$ )gridctl ([^#\n]+)`)
	// documentedHead matches the file name and the output of a head command at the end of a code block.
	documentedHead = regexp.MustCompile("(?s)\n\\$ head -\\d+ (\\S+)\n(.*?)```")
)

// followPage writes the files that a page shows into the grid's folder and runs its gridctl commands, except for the login.
// It then checks the start of each file that the page prints.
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
		if args := g.shellWords(line[1]); args[0] != "login" {
			if out := g.must("gridctl", args...); args[0] == "parallel" && strings.Contains(out.stderr, "warning") {
				g.t.Errorf("the one-liner of %s has warnings:\n%s", name, out.stderr)
			}
		}
	}
	for _, head := range documentedHead.FindAllStringSubmatch(string(page), -1) {
		if got := g.read(head[1]); !strings.HasPrefix(got, head[2]) {
			g.t.Errorf("%s shows the start of %s as:\n%s\nbut it is:\n%s", name, head[1], head[2], got)
		}
	}
}

// shellWords splits a line without quotes into words, and expands its globs in the grid's folder.
func (g *grid) shellWords(line string) (words []string) {
	g.t.Helper()
	for word := range strings.FieldsSeq(line) {
		if !strings.Contains(word, "*") {
			words = append(words, word)
			continue
		}
		matches, err := fs.Glob(os.DirFS(g.dir), word)
		if err != nil || len(matches) == 0 {
			g.t.Fatalf("%s matches no file: %v", word, err)
		}
		words = append(words, matches...)
	}
	return words
}

// checkQuickStarts follows the README and the submitter's guide, with the data of the delays example.
func (g *grid) checkQuickStarts() {
	g.t.Helper()
	if err := os.CopyFS(g.dir, os.DirFS(filepath.Join(examples, "delays"))); err != nil {
		g.t.Fatal(err)
	}
	g.followPage("README.md")
	if table := g.read("worst.csv"); !strings.Contains(table, ",data/ORD.csv,") {
		g.t.Errorf("the README's table:\n%s", table)
	}
	g.followPage("deploy/docs/submit.md")
	if table := g.read("counts.csv"); !strings.Contains(table, "data/ORD.csv,accepted,,1096") {
		g.t.Errorf("the guide's table:\n%s", table)
	}
}
