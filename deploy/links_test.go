package deploy_test

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock  = regexp.MustCompile("(?ms)^```.*?^```")
	codeSpan   = regexp.MustCompile("`[^`\n]*`")
	linkTarget = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading    = regexp.MustCompile(`(?m)^#+ (.*)$`)
	// notInAnchor matches the characters that are dropped when a heading becomes an anchor.
	notInAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// brokenLinks returns the relative links of a Markdown file whose file or heading does not exist.
func brokenLinks(t *testing.T, page string) (broken []string) {
	t.Helper()
	for _, link := range linkTarget.FindAllStringSubmatch(codeSpan.ReplaceAllString(prose(t, page), ""), -1) {
		if strings.Contains(link[1], "://") {
			continue
		}
		if !targetExists(t, page, link[1]) {
			broken = append(broken, link[1])
		}
	}
	return broken
}

// targetExists reports whether a relative link of a page leads to a file, and to a heading if it names one.
func targetExists(t *testing.T, page, link string) bool {
	t.Helper()
	name, anchor, _ := strings.Cut(link, "#")
	target := page
	if name != "" {
		target = filepath.Join(filepath.Dir(page), name)
	}
	_, err := os.Stat(target)
	return err == nil && (anchor == "" || slices.Contains(anchors(t, target), anchor))
}

func anchors(t *testing.T, page string) (list []string) {
	t.Helper()
	for _, title := range heading.FindAllStringSubmatch(prose(t, page), -1) {
		list = append(list, strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(title[1]), ""), " ", "-"))
	}
	return list
}

// prose returns a page without its fenced code blocks.
func prose(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return codeBlock.ReplaceAllString(string(text), "")
}

func TestManualLinks(t *testing.T) {
	for _, pattern := range []string{"../README.md", "docs/*.md", "docs/guide/*.md", "../proto/*.md", "../jobs/examples/README.md", "../jobs/examples/*/README.md"} {
		pages, err := filepath.Glob(pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("%s matches no page: %v", pattern, err)
		}
		for _, page := range pages {
			if broken := brokenLinks(t, page); len(broken) > 0 {
				t.Errorf("%s links to missing files or headings: %q", page, broken)
			}
		}
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	index := prose(t, "docs/README.md")
	for _, pattern := range []string{"*.md", "guide/*.md"} {
		pages, err := fs.Glob(os.DirFS("docs"), pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("%s matches no page: %v", pattern, err)
		}
		for _, page := range pages {
			if page != "README.md" && !strings.Contains(index, "]("+page+")") {
				t.Errorf("docs/README.md does not link to %s", page)
			}
		}
	}
}

// Details belong in the reference or in a package comment, as develop.md explains.
func TestGuideIsShort(t *testing.T) {
	for _, c := range []struct {
		pages    []string
		maxWords int
	}{
		{[]string{"first-job", "software", "larger-jobs", "long-units", "use-results", "python-calls"}, 6000},
		{[]string{"*"}, 16000},
	} {
		words := 0
		for _, name := range c.pages {
			pages, err := filepath.Glob("docs/guide/" + name + ".md")
			if err != nil || len(pages) == 0 {
				t.Fatalf("%s matches no page: %v", name, err)
			}
			for _, page := range pages {
				words += len(bytes.Fields(read(t, page)))
			}
		}
		if words > c.maxWords {
			t.Errorf("the guide's pages %q have %d words, expected at most %d", c.pages, words, c.maxWords)
		}
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	page := filepath.Join(t.TempDir(), "a.md")
	text := "# The `job.yaml` file\n[ok](#the-jobyaml-file) [ok](a.md) [no](b.md) [no](a.md#code) `[code](c.md)`\n```\n# Code\n```\n"
	if err := os.WriteFile(page, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, want := brokenLinks(t, page), []string{"b.md", "a.md#code"}; !slices.Equal(got, want) {
		t.Errorf("got %q, expected %q", got, want)
	}
}
