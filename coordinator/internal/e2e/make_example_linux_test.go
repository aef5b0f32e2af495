package e2e_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// TestMakeExample runs the same Makefile directly in one folder, and on the grid in another.
func TestMakeExample(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := nativeGrid(t, 2)
	put := func(name, text string) {
		g.put(g.path("project", "direct", name), text)
		g.put(g.path("project", "grid", name), text)
	}
	copyExample := func(example, name string) {
		text, err := os.ReadFile(filepath.Join(examples, example, name))
		if err != nil {
			t.Fatal(err)
		}
		put(name, string(text))
	}
	copyExample("make", "Makefile")
	copyExample("delays", "data/ATL.csv")
	copyExample("delays", "data/ORD.csv")
	g.compareMake(0, 4)
	g.compareMake(0, 0) // Everything is up to date.

	put("data/ATL.csv", "destination,delay\nRDU,500\n")
	g.compareMake(0, 3)

	put("data/BAD.csv", "destination,delay\n")
	g.compareMake(2, 1)
	if _, err := os.Stat(g.path("project", "grid", "BAD.mean")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the failed recipe left its target: %v", err)
	}

	put("braces.mk", "all:\n\techo {} {.} {1} '{#}' ::: \"a  'b'\" '$$x' $(shell echo c)\n")
	g.compareMake(0, 2, "-f", "braces.mk")
}

// compareMake checks that make ends with an exit code, prints the same lines and leaves the same targets in both folders.
func (g *grid) compareMake(code, newJobs int, args ...string) {
	g.t.Helper()
	wrapper, err := filepath.Abs(filepath.Join(examples, "make", "gridsh"))
	if err != nil {
		g.t.Fatal(err)
	}
	run := func(folder, shell string) []string {
		// The test itself may run under make, whose flags must not apply here.
		command := append([]string{"MAKEFLAGS=", "make", "-j2", "--no-print-directory", "-C", folder, "SHELL=" + shell}, args...)
		lines := slices.Sorted(strings.Lines(g.asSubmitter(code, "env", command...).stdout))
		for _, target := range []string{"ATL.mean", "ORD.mean", "ranking.txt"} {
			lines = append(lines, g.read("project", folder, target))
		}
		return lines
	}
	before := len(g.allJobs())
	if want, got := run("direct", "/bin/sh"), run("grid", wrapper); !slices.Equal(got, want) {
		g.t.Errorf("on the grid:\n%q\ndirectly:\n%q", got, want)
	}
	if got := len(g.allJobs()) - before; got != newJobs {
		g.t.Errorf("make submitted %d jobs, want %d", got, newJobs)
	}
}
