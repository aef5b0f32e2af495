package load

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/draft"
)

func TestFlagsDescribeTheSource(t *testing.T) {
	for line, want := range map[string]string{
		"job.yaml":                   "job.yaml",
		"-f - --allow a --allow b&c": `-f - --allow a --allow "b&c"`,
		"-f a.yaml b.yaml":           "not both",
		"--send-folder=maybe j.yaml": "expected true or false",
	} {
		var s Source
		cmd := &cobra.Command{Run: func(*cobra.Command, []string) {}, SilenceErrors: true, SilenceUsage: true}
		s.AddFileFlags(cmd)
		cmd.SetArgs(strings.Fields(line))
		if err := cmd.Execute(); err == nil && s.Arguments() != want || err != nil && !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: got %q, %v", line, s.Arguments(), err)
		}
	}
}

func TestCommandsOwnFilesAreNotSentWithTheFolder(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		t.Setenv(name, t.TempDir())
	}
	for _, name := range []string{"data.txt", "table.csv", "units.tsv", "piped.yaml", "printed.txt"} {
		if err := os.WriteFile(name, []byte("{name: j, command: date, units: 1}"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	open := func(name string) *os.File {
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}
	con := &console.Console{Stdin: open("piped.yaml"), Stdout: open("printed.txt"), Stderr: t.Output()}
	login := logins.New(con)
	login.Config = t.TempDir()
	s := Source{Source: draft.Source{Path: draft.Stdin}, SendFolder: new(true), Joblog: "units.tsv", Local: true}
	s.Results.Table = "table.csv"
	d, err := Prepare(t.Context(), con, login, s, draft.Check)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(d.Spec.Inputs, []string{"data.txt"}) {
		t.Errorf("the job has %q", d.Spec.Inputs)
	}
}
