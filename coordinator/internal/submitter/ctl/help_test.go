package ctl

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
)

// TestEveryVerbExplainsItself walks over all commands: each says what it does in a line and at length, shows an
// example of itself, and stands in a group of the list of verbs.
func TestEveryVerbExplainsItself(t *testing.T) {
	root := newTestRoot(io.Discard)
	all := commands(root)
	if len(all) < 15 {
		t.Fatalf("%d commands: these are not all", len(all))
	}
	for _, c := range all {
		path := c.CommandPath()
		if c.Short == "" || c.Long == "" {
			t.Errorf("%s lacks a short or a long text", path)
		}
		if c.IsAdditionalHelpTopicCommand() {
			continue
		}
		if !strings.Contains(c.Example, path) && !strings.Contains(c.Example, "gridctl "+c.Name()) {
			t.Errorf("%s has no example of itself, but %q", path, c.Example)
		}
		if c.Parent() == root && c.GroupID == "" {
			t.Errorf("%s is in no group", path)
		}
		if c.ValidArgsFunction == nil && len(c.ValidArgs) == 0 {
			t.Errorf("%s completes no arguments", path)
		}
	}
}

// TestHelpFits holds that no line of any help is broken by a terminal of 80 columns.
func TestHelpFits(t *testing.T) {
	for _, c := range append(commands(newTestRoot(io.Discard)), newTestRoot(io.Discard)) {
		var out bytes.Buffer
		root := newTestRoot(&out)
		root.SetArgs(append(strings.Fields(c.CommandPath())[1:], "--help"))
		if err := root.Execute(); err != nil || out.Len() == 0 {
			t.Errorf("%s --help: %v, %d bytes", c.CommandPath(), err, out.Len())
		}
		for line := range strings.Lines(out.String()) {
			if len(line) > 81 {
				t.Errorf("%s: a line of %d characters: %s", c.CommandPath(), len(line)-1, line)
			}
		}
	}
}

func newTestRoot(out io.Writer) *cobra.Command {
	con := &console.Console{Stdout: out, Stderr: out}
	return newRoot(con, logins.New(con), nil)
}
