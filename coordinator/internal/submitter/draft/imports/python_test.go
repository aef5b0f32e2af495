package imports

import (
	"strings"
	"testing"
)

// modulesOf returns the files that a script with the given source loads.
func modulesOf(source string) string {
	files := map[string]string{"fit.py": source, "a.py": "", "lazy.py": "", "pkg/b.py": "lazy from . import c", "pkg/c.py": ""}
	return strings.Join(loadedBy(files, "", "fit.py"), " ")
}

func TestLazyImports(t *testing.T) {
	for source, want := range map[string]string{
		"lazy import os, a as x":        "a.py",
		"lazy from pkg import b":        "pkg/b.py pkg/c.py",
		"if x: lazy\\\n\timport a":      "a.py",
		"from lazy import a":            "lazy.py",
		"# lazy import a\nlazyimport a": "",
	} {
		if got := modulesOf(source); got != want {
			t.Errorf("%q: got %q, want %q", source, got, want)
		}
	}
}
