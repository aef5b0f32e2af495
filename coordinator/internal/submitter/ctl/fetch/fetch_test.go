package fetch

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// These mistakes are reported before the login is read, so there is none.
func TestContradictoryFlags(t *testing.T) {
	for line, want := range map[string]string{
		"results j -o json":             "-o goes with --follow",
		"results j --follow -o yaml":    "-o yaml: expected json",
		"results j --follow --concat":   "--follow and --concat exclude each other",
		"results j --allow data":        "--allow goes with --combine",
		"retry j --timeout 1h":          "--timeout limits how long --wait waits",
		"retry j --table t.csv":         "--replace, --collect and --table go with --wait",
		"verify j --all --sample 5":     "--all and --sample exclude each other",
		"verify j --json --output yaml": "--json and -o yaml exclude each other",
	} {
		con, root := &console.Console{}, &cobra.Command{SilenceErrors: true, SilenceUsage: true}
		root.AddCommand(NewResultsCommand(con, nil), NewRetryCommand(con, nil), NewVerifyCommand(con, nil))
		root.SetArgs(strings.Fields(line))
		if err := root.Execute(); jobs.KindOf(err) != jobs.Invalid || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func TestVerifyDefaultsToTheJobsSettings(t *testing.T) {
	withKeys := &manifest.Manifest{VerifyPercent: 10, Tolerance: 0.5}
	for _, c := range []struct {
		flags              verifyOptions
		job                *manifest.Manifest
		percent, tolerance float64
	}{
		{verifyOptions{}, &manifest.Manifest{}, defaultVerifyPercent, 0},
		{verifyOptions{}, withKeys, 10, 0.5},
		{verifyOptions{units: 7, tolerance: new(0.0)}, withKeys, 0, 0},
	} {
		if got := c.flags.forJob(c.job); got.Percent != c.percent || got.Units != c.flags.units || got.Tolerance != c.tolerance {
			t.Errorf("%+v: got %+v", c.flags, got)
		}
	}
}
