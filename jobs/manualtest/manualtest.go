// Package manualtest keeps the generated parts of the manual equal to the code. It is for tests only.
//
// A generated part stands between the lines "<!-- NAME -->" and "<!-- end -->" of a page. The test that generates it has a name
// that starts with TestManualHas, so that make manual finds it.
package manualtest

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// Updating reports whether the tests should rewrite the generated parts instead of comparing them. make manual asks for that.
func Updating() bool { return os.Getenv("UPDATE_MANUAL") != "" }

// Check fails the test unless the named part of a page has the given content. If Updating, it rewrites the part instead.
func Check(t testing.TB, page, name, content string) {
	t.Helper()
	if err := CheckPart(page, name, content, Updating()); err != nil {
		t.Error(err)
	}
}

// CheckPart returns an error unless the named part of a page has the given content. With update, it rewrites the part instead.
func CheckPart(page, name, content string, update bool) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	begin, end := "<!-- "+name+" -->\n", "<!-- end -->\n"
	before, rest, _ := strings.Cut(string(text), begin)
	got, after, found := strings.Cut(rest, end)
	want := "\n" + content + "\n"
	switch {
	case !found || strings.Contains(got, "<!-- "):
		return fmt.Errorf("%s lacks the line %q, or the line %q after it", page, begin, end)
	case got == want:
		return nil
	case !update:
		return fmt.Errorf("the part %q of %s is out of date; run make manual to write:\n%s", name, page, content)
	}
	return os.WriteFile(page, []byte(before+begin+want+end+after), 0o600) //nolint:gosec // The test names its own page.
}

// Table formats rows as a Markdown table. The first row is the header.
func Table(rows [][]string) string {
	var table strings.Builder
	for n, row := range rows {
		for _, cell := range row {
			table.WriteString("| " + strings.ReplaceAll(cell, "|", `\|`) + " ")
		}
		table.WriteString("|\n")
		if n == 0 {
			table.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	return table.String()
}
