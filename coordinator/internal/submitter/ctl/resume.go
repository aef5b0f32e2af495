package ctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
)

type resumeOptions struct {
	replace bool
	timeout time.Duration
}

func newResumeCommand(con *Console, login *Login) *cobra.Command {
	var o resumeOptions
	cmd := &cobra.Command{
		Use:   "resume [JOB]",
		Short: "Finish an interrupted parallel or submit --wait",
		Long: "resume finishes a parallel or submit --wait that was interrupted on this computer, for example by Ctrl-C or a\n" +
			"shutdown. It waits for the job, and gives the output, files, table and exit code of that command. The files go\n" +
			"to the folder in which the command was started. If you had redirected its output, redirect that of resume to a\n" +
			"new file, because the first one has the only copy if the command has finished after all.\n\n" +
			"If several commands were interrupted, resume lists them. gridctl cancel abandons one; for an hour after that,\n" +
			"resume with the job's ID still delivers the finished units.",
		Example: "  gridctl resume\n  gridctl resume 841e1e >resumed.txt",
		Args:    atMostOneJob,
		RunE: func(cmd *cobra.Command, args []string) error {
			store, listing, err := login.listPending()
			if err != nil {
				return err
			}
			meant := candidates(listing, args)
			if len(meant.Interrupted) == 1 {
				return runResume(cmd.Context(), con, login, store, meant.Interrupted[0].Job, o)
			}
			for _, r := range listing.Interrupted {
				if r.Ended && (len(args) == 0 || args[0] == r.Name) {
					con.say("job %s has ended, but its finished units can be delivered until %s: %s", r.Job.Short(), untilText(r.Expires), login.resumeCommand(r.Job))
				}
			}
			return explainCandidates(con, login, meant)
		},
	}
	cmd.Flags().BoolVar(&o.replace, "replace", false, "overwrite existing files, also those that have changed since the submission")
	addTimeout(cmd, &o.timeout)
	return cmd
}

// candidates returns the commands that resume's arguments may mean. A job that was cancelled or sealed is meant only by its ID.
func candidates(l pending.Listing, args []string) pending.Listing {
	isOther := func(r pending.Record) bool {
		if len(args) == 0 {
			return r.Ended
		}
		return (r.Ended || r.Name != args[0]) && !gridclient.IsIDPrefix(args[0], r.Job)
	}
	l.Interrupted = slices.DeleteFunc(slices.Clone(l.Interrupted), isOther)
	l.Running = slices.DeleteFunc(slices.Clone(l.Running), isOther)
	return l
}

// explainCandidates returns the error for any other number of interrupted commands than one.
func explainCandidates(con *Console, login *Login, l pending.Listing) error {
	switch {
	case len(l.Interrupted) > 1:
		rows := [][]string{{"JOB", "STARTED", "FOLDER", "COMMAND"}}
		for _, r := range l.Interrupted {
			rows = append(rows, []string{r.Job.Short(), wording.Minute(r.Started), r.Folder.Path, r.Line})
		}
		if err := showTable(con.stderr, rows, 0); err != nil { // Standard output may be redirected to the file for the results.
			return err
		}
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%d commands can be resumed", len(l.Interrupted)),
			"choose one, such as the newest: %s", login.resumeCommand(l.Interrupted[len(l.Interrupted)-1].Job))
	case len(l.Running) > 0:
		return cannotResume(l.Running[0].Job, jobs.WithHint(pending.ErrRunning, "let that command finish, or end it and try again"))
	}
	return jobs.WithHint(jobs.Errorf(jobs.NotFound, "there is nothing to resume"),
		"the command may have finished, or have used another computer or login; gridctl status lists your jobs")
}

func cannotResume(id jobs.JobID, cause error) error {
	return fmt.Errorf("cannot resume job %s: %w", id.Short(), cause)
}

// runResume takes the place of the interrupted command, and continues it from the point at which its job was submitted.
func runResume(ctx context.Context, con *Console, login *Login, store pending.Store, id jobs.JobID, o resumeOptions) error {
	claim, err := store.Claim(id)
	if err != nil {
		return cannotResume(id, err)
	}
	wanted := resultsOptions{Options: claim.Options, origin: claim.Folder.Resolved, allow: claim.Allow}
	if shell, err := pending.CurrentFolder(); err == nil && shell.Resolved == claim.Folder.Resolved { // After an error, hints use absolute paths.
		wanted.origin = ""
	}
	if err := adopt(ctx, con, login, claim); err != nil {
		return errors.Join(cannotResume(id, err), claim.Release())
	}
	if wanted.Replace = wanted.Replace || o.replace; !o.replace {
		wanted.Protection.Since = claim.Started
	}
	r := request{options: wanted, claim: claim}
	if claim.Parallel != nil {
		r.options.replay, r.adviser = &replay{Parallel: *claim.Parallel}, draft.NewAdviser(draft.LineForm, con.notify)
	}
	err = within(ctx, o.timeout, func(ctx context.Context) error {
		return login.withGrid(ctx, func(g *gridclient.Client) error {
			j, err := job.Open(ctx, g, id.String(), job.Options{Notify: con.notify})
			if jobs.KindOf(err) == jobs.NotFound {
				return explainUnknownJob(ctx, g, claim)
			} else if err != nil {
				return err
			}
			return deliverSubmitted(ctx, con, login, j, r)
		})
	})
	return endDelivery(con, login, claim, &r.options, err)
}

// adopt gives this process the working directory and the settings of an interrupted command.
func adopt(ctx context.Context, con *Console, login *Login, c *pending.Claim) error {
	if err := login.makeFolderAbsolute(); err != nil {
		return err
	}
	if err := c.Folder.Enter(); err != nil {
		return jobs.WithHint(err, "connect its drive or move it back, or run this in a new, empty folder: gridctl results %s --wait%s",
			c.Job.Short(), exportArguments(c.Options.Exports))
	}
	if info, err := os.Lstat(c.Options.Dir); c.Options.Temporary && err == nil && !info.IsDir() { // A link would direct the download.
		return jobs.WithHint(fmt.Errorf("%s in %s is no longer a folder", c.Options.Dir, c.Folder.Path), "delete it, and resume again")
	}
	con.say("resuming job %s in %s: %s", c.Job.Short(), c.Folder.Path, c.Line)
	con.format = c.OutputFormat
	return confirmTerminalOutput(ctx, con, login, c)
}

// confirmTerminalOutput asks before output that was meant for a file goes to the screen, because no other copy of it remains.
func confirmTerminalOutput(ctx context.Context, con *Console, login *Login, c *pending.Claim) error {
	if !c.Redirected || !c.Options.PrintsOutput() || !isTerminal(con.stdout) {
		return nil
	}
	agreed, err := con.ask(ctx, "the command's output went to a file or a pipe. Print it on the screen instead?", true)
	if agreed || err != nil {
		return err
	}
	return jobs.WithHint(errors.New("its output is not redirected"), "%s >NEW-FILE", login.resumeCommand(c.Job))
}

// explainUnknownJob returns the error for a job that no peer knows. It abandons the command unless an absent peer may have the job.
func explainUnknownJob(ctx context.Context, g *gridclient.Client, claim *pending.Claim) error {
	id := claim.Job
	if !g.IsUnknown(ctx, id) {
		return jobs.Errorf(jobs.Unavailable, "the machines that are online do not know job %s", id.Short())
	}
	claim.Concluded = true
	return jobs.WithHint(jobs.Errorf(jobs.NotFound, "the grid has no job %s: its upload was interrupted, or it was deleted", id.Short()),
		"run the command again")
}
