package resume

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/delivery"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/catalog"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
)

type resumeOptions struct {
	replace     bool
	acceptRisks []string
	timeout     time.Duration
	seal        *deliver.Sealing // nil: as in the interrupted command
}

// NewCommand returns gridctl resume.
func NewCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var o resumeOptions
	cmd := &cobra.Command{
		Use:   "resume [JOB]",
		Short: "Finish an interrupted parallel or submit --wait",
		Long: "resume finishes a parallel or submit --wait that was interrupted on this computer, for example by Ctrl-C or a\n" +
			"shutdown. It waits for the job, and gives the output, files, table and exit code of that command. The files go\n" +
			"to the folder in which the command was started. If the current folder's last command has finished after all,\n" +
			"resume prints its standard output again, for a week. --accept-risk delivers results that a risk has stopped.\n\n" +
			"If several commands could be meant, resume lists them. gridctl cancel abandons one; for an hour after that,\n" +
			"resume with the job's ID still delivers the finished units.",
		Example: "  gridctl resume\n  gridctl resume 841e1e >resumed.txt",
		Args:    cmdline.AtMostOneJob,
		RunE: func(cmd *cobra.Command, args []string) error {
			store, listing, err := login.ListPending()
			if err != nil {
				return err
			}
			meant, last := candidates(listing, args), findDelivered(store, listing, args)
			mayBeMeantInstead := func(r pending.Record) bool {
				return r.Folder.Resolved == last.Folder || !slices.Contains(last.Earlier, jobs.Digest(r.Job))
			}
			switch {
			case last == nil:
			case slices.ContainsFunc(meant.Interrupted, mayBeMeantInstead):
				meant.Interrupted = append(meant.Interrupted, pending.Record{
					Job: jobs.JobID(last.Job), Started: last.Time, Folder: pending.Folder{Path: last.Folder}, Line: "(ended) " + last.Line,
				})
			default:
				for _, r := range meant.Interrupted {
					con.Infof("an earlier command in %s still waits: %s", r.Folder.Path, login.ResumeCommand(r.Job))
				}
				return printAgain(con, last)
			}
			if len(meant.Interrupted) == 1 {
				return runResume(cmd.Context(), con, login, store, meant.Interrupted[0].Job, o)
			}
			for _, r := range listing.Interrupted {
				if r.Ended && (len(args) == 0 || args[0] == r.Name) {
					con.Infof("job %s has ended, but its finished units can be delivered until %s: %s", r.Job.Short(), console.Until(r.Expires), login.ResumeCommand(r.Job))
				}
			}
			return explainCandidates(con, login, meant)
		},
	}
	cmd.Flags().BoolVar(&o.replace, "replace", false, "overwrite existing files, also those that have changed since the submission")
	delivery.AddRiskFlag(cmd, &o.acceptRisks)
	cmdline.TimeoutFlag(cmd, &o.timeout)
	return cmd
}

// candidates returns the commands that resume's arguments may mean. A job that was cancelled or sealed is meant only by its ID.
func candidates(l pending.Listing, args []string) pending.Listing {
	isOther := func(r pending.Record) bool {
		if len(args) == 0 {
			return r.Ended
		}
		return (r.Ended || r.Name != args[0]) && !catalog.IsIDPrefix(args[0], r.Job)
	}
	l.Interrupted = slices.DeleteFunc(slices.Clone(l.Interrupted), isOther)
	l.Running = slices.DeleteFunc(slices.Clone(l.Running), isOther)
	return l
}

// explainCandidates returns the error for any other number of interrupted commands than one.
func explainCandidates(con *console.Console, login *logins.Login, l pending.Listing) error {
	switch {
	case len(l.Interrupted) > 1:
		rows := [][]string{{"JOB", "STARTED", "FOLDER", "COMMAND"}}
		for _, r := range l.Interrupted {
			rows = append(rows, []string{r.Job.Short(), wording.Minute(r.Started), r.Folder.Path, r.Line})
		}
		if err := console.ShowTable(con.Stderr, rows, 0); err != nil { // Standard output may be redirected to the file for the results.
			return err
		}
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%d commands can be resumed", len(l.Interrupted)),
			"choose one, such as the last: %s", login.ResumeCommand(l.Interrupted[len(l.Interrupted)-1].Job))
	case len(l.Running) > 0:
		return cannotResume(l.Running[0].Job, jobs.WithHint(pending.ErrRunning, "let that command finish, or end it and try again"))
	}
	return jobs.WithHint(jobs.Errorf(jobs.NotFound, "there is nothing to resume"),
		"gridctl status lists your jobs; if this computer has delivered one in the last week, gridctl resume with its ID repeats its output")
}

func cannotResume(id jobs.JobID, cause error) error {
	return fmt.Errorf("cannot resume job %s: %w", id.Short(), cause)
}

// Run is gridctl resume for one job, with the --replace, --accept-risk and --seal of another command.
func Run(ctx context.Context, con *console.Console, login *logins.Login, id jobs.JobID, flags *delivery.Options) error {
	store, err := login.PendingStore()
	if err != nil {
		return err
	}
	o := resumeOptions{replace: flags.Replace, acceptRisks: flags.AcceptRisks}
	if flags.Seal != deliver.SealSoon { // That is the default.
		o.seal = &flags.Seal
	}
	return runResume(ctx, con, login, store, id, o)
}

// runResume takes the place of the interrupted command, and continues it from the point at which its job was submitted.
func runResume(ctx context.Context, con *console.Console, login *logins.Login, store pending.Store, id jobs.JobID, o resumeOptions) error {
	claim, err := store.Claim(id)
	if err != nil {
		return cannotResume(id, err)
	}
	startOutput(con, login, undo.Delivery{Job: jobs.Digest(id), Name: claim.Name, Line: claim.Line, Folder: claim.Folder.Resolved})
	wanted := delivery.Options{Options: claim.Options, Origin: claim.Folder.Resolved, Allow: claim.Allow}
	if shell, err := pending.CurrentFolder(); err == nil && shell.Resolved == claim.Folder.Resolved { // After an error, hints use absolute paths.
		wanted.Origin = ""
	}
	if err := adopt(ctx, con, login, claim); err != nil {
		return errors.Join(cannotResume(id, err), claim.Release())
	}
	if wanted.Replace = wanted.Replace || o.replace; !o.replace {
		wanted.Protection.Since = claim.Started
	}
	wanted.AcceptRisks = slices.Concat(wanted.AcceptRisks, o.acceptRisks)
	wanted.Seal = *cmp.Or(o.seal, &wanted.Seal)
	r := delivery.Request{Options: wanted, Claim: claim}
	if claim.Parallel != nil {
		r.Options.Replay, r.Adviser = &delivery.Replay{Parallel: *claim.Parallel}, &draft.Adviser{Form: draft.LineForm}
	}
	err = cmdline.Within(ctx, o.timeout, func(ctx context.Context) error {
		return login.WithGrid(ctx, func(g *gridclient.Client) error {
			j, err := job.Open(ctx, g, id.String(), job.Options{Notify: con.Notify})
			if jobs.KindOf(err) == jobs.NotFound {
				return explainUnknownJob(ctx, g.Jobs, claim)
			} else if err != nil {
				return err
			}
			return delivery.AfterSubmission(ctx, con, login, j, r)
		})
	})
	return delivery.End(con, login, claim, &r.Options, err)
}

// adopt gives this process the working directory and the settings of an interrupted command.
func adopt(ctx context.Context, con *console.Console, login *logins.Login, c *pending.Claim) error {
	if err := login.MakeFolderAbsolute(); err != nil {
		return err
	}
	if err := c.Folder.Enter(); err != nil {
		return jobs.WithHint(err, "connect its drive or move it back, or run this in a new, empty folder: gridctl results %s --wait%s",
			c.Job.Short(), delivery.ExportArguments(c.Options.Exports))
	}
	if info, err := os.Lstat(c.Options.Dir); c.Options.Temporary && err == nil && !info.IsDir() { // A link would direct the download.
		return jobs.WithHint(fmt.Errorf("%s in %s is no longer a folder", c.Options.Dir, c.Folder.Path), "delete it, and resume again")
	}
	con.Infof("resuming job %s in %s: %s", c.Job.Short(), c.Folder.Path, c.Line)
	con.Format = c.OutputFormat
	return confirmTerminalOutput(ctx, con, login, c)
}

// confirmTerminalOutput asks before output that was meant for a file goes to the screen, because it may be long or binary.
func confirmTerminalOutput(ctx context.Context, con *console.Console, login *logins.Login, c *pending.Claim) error {
	if !c.Redirected || !c.Options.PrintsOutput() || !console.IsTerminal(con.Stdout) {
		return nil
	}
	agreed, err := con.Ask(ctx, "the command's output went to a file or a pipe. Print it on the screen instead?", true)
	if agreed || err != nil {
		return err
	}
	return jobs.WithHint(errors.New("its output is not redirected"), "%s >NEW-FILE", login.ResumeCommand(c.Job))
}

// explainUnknownJob returns the error for a job that no peer knows. It abandons the command unless an absent peer may have the job.
func explainUnknownJob(ctx context.Context, known *catalog.Catalog, claim *pending.Claim) error {
	id := claim.Job
	if !known.IsUnknown(ctx, id) {
		return jobs.Errorf(jobs.Unavailable, "the machines that are online do not know job %s", id.Short())
	}
	claim.Concluded = true
	return jobs.WithHint(jobs.Errorf(jobs.NotFound, "the grid has no job %s: its upload was interrupted, or it was deleted", id.Short()), "run the command again")
}

// Invocation describes a command for its record.
type Invocation struct {
	line, fingerprint string // see pending.Record
	// Temporary and Parallel are the optional parts of the record.
	Temporary []string
	Parallel  *pending.Parallel
}

// NewInvocation takes the command line without the program, and the values that it has read from files or standard input.
func NewInvocation(args []string, values string) Invocation {
	words := append([]string{"gridctl"}, lists.Map(args, program.QuoteArgument)...)
	sum := sha256.New()
	fmt.Fprintf(sum, "%q%s", args, values)
	return Invocation{line: console.ShortCommand(strings.Join(words, " "), console.LongCommandWidth), fingerprint: hex.EncodeToString(sum.Sum(nil))}
}

// Record records a command whose job is about to be uploaded. If that fails, it prints a warning and returns nil.
func Record(con *console.Console, login *logins.Login, command Invocation, id jobs.JobID, m *manifest.Manifest, o *delivery.Options, jobFolder string) (claim *pending.Claim) {
	store, storeErr := login.PendingStore()
	folder, folderErr := pending.CurrentFolder()
	results, resultsErr := filepath.Abs(o.Dir)
	err := errors.Join(storeErr, folderErr, resultsErr)
	if err == nil {
		claim, err = store.Create(pending.Record{
			Job: id, Name: m.Name, Started: time.Now(), Expires: m.Expires,
			Line: command.line, Fingerprint: command.fingerprint, Folder: folder, Results: results, Temporary: command.Temporary,
		}, pending.Details{
			Options: o.Options, OutputFormat: con.Format, Redirected: !console.IsTerminal(con.Stdout), JobFolder: jobFolder, Allow: o.Allow, Parallel: command.Parallel,
		})
	}
	if err != nil {
		con.Warn("leave this command running, because gridctl resume could not finish it: " + err.Error())
	} else {
		con.Kept.Job, con.Kept.Name = jobs.Digest(id), m.Name
	}
	return claim
}

// Offer handles a command line that repeats an interrupted one. It reports whether it has resumed that command.
func Offer(ctx context.Context, con *console.Console, login *logins.Login, command Invocation, timeout time.Duration) (resumed bool, _ error) {
	store, listing, err := login.ListPending()
	if err != nil || len(listing.Interrupted) == 0 {
		return false, nil // The submission reports a missing login, after any mistakes in the job.
	}
	folder, err := pending.CurrentFolder()
	if err != nil {
		return false, err
	}
	for _, r := range slices.Backward(listing.Interrupted) {
		if r.Fingerprint != command.fingerprint || r.Folder.Resolved != folder.Resolved || r.Ended || discardIfUnknown(ctx, con, login, store, r.Job) {
			continue
		}
		con.Infof("the same command submitted job %s at %s, and has not delivered its results", r.Job.Short(), wording.Minute(r.Started))
		agreed, err := con.AskDespitePipe(ctx, "resume that job, which lacks any later changes to your files, instead of submitting a new one?", false)
		if agreed {
			return true, runResume(ctx, con, login, store, r.Job, resumeOptions{timeout: timeout})
		} else if err == nil {
			con.Hint(fmt.Sprintf("this command is a new job: finish the earlier one with %s, or stop it with gridctl cancel %s", login.ResumeCommand(r.Job), r.Job.Short()))
		}
		return false, err
	}
	return false, nil
}

// discardIfUnknown deletes the record of a command that was killed before its job was admitted, and reports whether it has done so.
func discardIfUnknown(ctx context.Context, con *console.Console, login *logins.Login, store pending.Store, id jobs.JobID) (discarded bool) {
	err := login.WithGrid(ctx, func(g *gridclient.Client) error {
		if discarded = g.Jobs.IsUnknown(ctx, id); !discarded {
			return nil
		}
		claim, err := store.Claim(id)
		if err != nil {
			return err
		}
		return claim.Discard()
	})
	if discarded && err != nil { // The submission reports a grid that cannot be reached.
		con.Warn(err.Error())
	}
	return discarded
}
