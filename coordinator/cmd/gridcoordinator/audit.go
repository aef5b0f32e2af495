package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/metadata"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/audit"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/quantity"
)

type auditFlags struct {
	audit.Filter
	since, until string
	events       []string
}

func newAudit() *cobra.Command {
	var f auditFlags
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Print the audit log: who joined, submitted, cancelled and revoked, and where jobs ran",
		Long: "Print the audit log as JSON lines, oldest first. An event must pass all filters. The coordinator need not be running.\n\n" +
			"Events: " + eventNames() + ".",
		Example: "  gridcoordinator audit --event enrol --since 30d\n" +
			"  gridcoordinator audit --event submit,cancel --who alice\n" +
			"  gridcoordinator audit --event ran --job delays",
		Args: cobra.NoArgs,
	}
	state := program.StateFlag(cmd, "coordinator")
	cmd.Flags().StringVar(&f.since, "since", "", "`TIME` ago, such as 30d or 12h, a day, such as 2026-11-01, or a time in RFC 3339")
	cmd.Flags().StringVar(&f.until, "until", "", "`TIME` at which the period ends, written like --since")
	cmd.Flags().StringSliceVar(&f.events, "event", nil, "only these `EVENTS`, separated by commas")
	cmd.Flags().StringVar(&f.Who, "who", "", "`NAME` of a person or machine, or six or more digits of a key")
	cmd.Flags().StringVar(&f.Job, "job", "", "`NAME` of a job, or six or more digits of its ID; includes its retries")
	cmd.Flags().StringVar(&f.Token, "token", "", "six or more characters of a token's `ID`")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := f.parse(time.Now()); err != nil {
			return err
		}
		if _, err := node.WhoIs(*state); err != nil { // A wrong folder must not look like an empty log.
			return jobs.WithHint(err, "run this as the coordinator's user or as an administrator, and name its state folder with --state")
		}
		dir, err := openState(*state)
		if err != nil {
			return err
		}
		return errors.Join(printAudit(cmd.OutOrStdout(), cmd.ErrOrStderr(), dir.FS(), f.Filter), dir.Close())
	}
	return cmd
}

func eventNames() string {
	names := lists.Map(audit.Kinds(), func(kind audit.Kind) string { return string(kind) })
	return strings.Join(names, ", ")
}

func (f *auditFlags) parse(now time.Time) (err error) {
	for _, name := range f.events {
		if !slices.Contains(audit.Kinds(), audit.Kind(name)) {
			return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--event %.80q: no such event", name), "the events are %s", eventNames())
		}
		f.Kinds = append(f.Kinds, audit.Kind(name))
	}
	if f.Token != "" && (len(f.Token) < audit.MinPrefix || len(f.Token) > identity.MaxTokenID) {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--token: expected %d or more characters of a token's ID", audit.MinPrefix),
			"`gridcoordinator keys` and `gridcoordinator token list` show the IDs")
	}
	if f.Since, err = parseTime("--since", f.since, now); err != nil {
		return err
	}
	if f.Until, err = parseTime("--until", f.until, now); err != nil {
		return err
	}
	if f.until != "" && !f.Since.Before(f.Until) {
		return jobs.Errorf(jobs.Invalid, "--since %s is not before --until %s", f.since, f.until)
	}
	return nil
}

// parseTime returns the zero time for "". A day means its midnight here.
func parseTime(flag, text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	for _, layout := range []string{time.DateOnly, time.RFC3339} {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			return t, nil
		}
	}
	if ago, err := quantity.ParseDuration(text); err == nil && ago >= 0 {
		return now.Add(-ago), nil
	}
	return now, jobs.Errorf(jobs.Invalid, "%s %.80q: expected a time ago, such as 30d or 12h, a day, such as 2026-11-01, or a time, such as 2026-11-01T08:00:00Z", flag, text)
}

// printAudit prints all that is readable. A damaged line gives a warning, and an unreadable file an error at the end.
func printAudit(stdout, stderr io.Writer, state fs.FS, filter audit.Filter) (failures error) {
	out := bufio.NewWriter(stdout)
	for entry, err := range audit.Read(state, filter) {
		if errors.Is(err, audit.ErrDamaged) {
			fmt.Fprintf(stderr, "warning: skipped %v\n", err)
		} else if err != nil {
			failures = errors.Join(failures, fmt.Errorf("read the audit log: %w", err))
		} else if _, err := fmt.Fprintf(out, "%s\n", entry.Line); err != nil {
			return err
		}
	}
	return errors.Join(failures, out.Flush())
}

// withUser names the account that runs this command in its calls to the coordinator, for the audit log.
func withUser(ctx context.Context) context.Context {
	name := fmt.Sprint("uid ", os.Getuid())
	if current, err := user.Current(); err == nil {
		name = current.Username
	}
	return metadata.AppendToOutgoingContext(ctx, audit.UserHeader, cmp.Or(os.Getenv("SUDO_USER"), name))
}
