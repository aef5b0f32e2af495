package cmdline

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/jobs"
)

func TestArgumentCounts(t *testing.T) {
	for _, c := range []struct {
		check      cobra.PositionalArgs
		args, want string
	}{
		{Exactly("OLD NEW"), "a b", ""},
		{Exactly("OLD NEW"), "a", "tour: expected 2 arguments, got 1"},
		{AtMostOneJob, "", ""},
		{AtMostOneJob, "a b", "tour takes one job, not 2"},
		{SomeJobs, "a b", ""},
		{SomeJobs, "", "tour: expected at least one job"},
		{NoArguments, "a", `tour takes no argument, got "a"`},
	} {
		err := c.check(&cobra.Command{Use: "tour"}, strings.Fields(c.args))
		if (err == nil) != (c.want == "") || err != nil && (err.Error() != c.want || jobs.KindOf(err) != jobs.Invalid || jobs.HintOf(err) == "") {
			t.Errorf("%q: got %v, expected %q with a hint", c.args, err, c.want)
		}
	}
}

func TestOnlyACommandsOwnFormatsAreAccepted(t *testing.T) {
	plain, withCSV := &cobra.Command{}, &cobra.Command{}
	OutputFlag(plain, new(string))
	OutputFlag(withCSV, new(string), console.FormatCSV)
	if err := CheckFormat(withCSV, "-o csv", console.FormatCSV); err != nil {
		t.Error(err)
	}
	if err := CheckFormat(plain, "-o csv", console.FormatCSV); fmt.Sprint(err) != "-o csv: expected table, wide, json, yaml or name" {
		t.Errorf("got %v", err)
	}
}

func TestTimeoutReplacesTheErrorAndKeepsItsHint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := Within(t.Context(), time.Minute, func(ctx context.Context) error {
			<-ctx.Done()
			return jobs.WithHint(ctx.Err(), "continue")
		})
		if !IsTimeout(err) || IsIncomplete(err) || err.Error() != "ended by --timeout after 1m0s" || jobs.HintOf(err) != "continue" {
			t.Errorf("got %v with hint %q", err, jobs.HintOf(err))
		}
		if err := Within(t.Context(), -time.Second, nil); jobs.KindOf(err) != jobs.Invalid {
			t.Errorf("a negative timeout: %v", err)
		}
	})
}
