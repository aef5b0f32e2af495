package submit

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/jobs"
)

// These mistakes are reported before the login is read, so there is none.
func TestCommandLinesThatSubmitNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	for line, want := range map[string]string{
		"submit job.yaml -d out":                  "-d, --timeout and --partial go with --wait",
		"submit job.yaml --seal":                  "--seal goes with --wait",
		"parallel echo --in-group hr ::: a":       "--in-group must come before the command",
		"parallel echo ::: a --group hr":          "--in-group must come before the command",
		"parallel --timeout 5 echo ::: a":         "gridctl parallel does not support the option --timeout",
		"parallel --pipe --save job.yaml wc":      "--save cannot keep the input of --pipe",
		"parallel --save sub/job.yaml echo ::: a": "expected a name in the current folder",
	} {
		args := strings.Fields(line)
		con, root := &console.Console{}, &cobra.Command{SilenceErrors: true, SilenceUsage: true}
		root.AddCommand(NewSubmitCommand(con, nil, args), NewParallelCommand(con, nil, args))
		root.SetArgs(args)
		if err := root.Execute(); jobs.KindOf(err) != jobs.Invalid || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", line, err)
		}
	}
}
