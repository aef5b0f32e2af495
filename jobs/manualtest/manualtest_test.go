package manualtest

import (
	"os"
	"path/filepath"
	"testing"
)

func TestCheckPart(t *testing.T) {
	const (
		other   = "<!-- other -->\nkept\n<!-- end -->\n"
		stale   = "title\n<!-- keys -->\n\nold\n\n<!-- end -->\n" + other
		current = "title\n<!-- keys -->\n\nnew\n\n<!-- end -->\n" + other
	)
	for name, c := range map[string]struct {
		page, want string
		update, ok bool
	}{
		"current":          {page: current, want: current, ok: true},
		"stale":            {page: stale, want: stale},
		"updated":          {page: stale, want: current, update: true, ok: true},
		"no such part":     {page: other, want: other, update: true},
		"part without end": {page: "<!-- keys -->\ntext\n" + other, want: "<!-- keys -->\ntext\n" + other, update: true},
	} {
		page := filepath.Join(t.TempDir(), "page.md")
		if err := os.WriteFile(page, []byte(c.page), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := CheckPart(page, "keys", "new\n", c.update); (err == nil) != c.ok {
			t.Errorf("%s: got the error %v", name, err)
		}
		if got, err := os.ReadFile(page); err != nil || string(got) != c.want {
			t.Errorf("%s: the page is %q, %v, expected %q", name, got, err, c.want)
		}
	}
}

func TestTable(t *testing.T) {
	got := Table([][]string{{"Key", "Meaning"}, {"a", "b | c"}})
	if want := "| Key | Meaning |\n|---|---|\n| a | b \\| c |\n"; got != want {
		t.Errorf("got %q, expected %q", got, want)
	}
}
