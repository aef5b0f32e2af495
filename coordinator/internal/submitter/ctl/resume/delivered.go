package resume

import (
	"crypto/rand"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/delivery"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient/catalog"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
)

// MakeRepeatable keeps the output and the error of parallel or submit --wait, even if the command is refused. cmd must have its parent.
func MakeRepeatable(con *console.Console, login *logins.Login, commandLine []string, cmd *cobra.Command) {
	run, explainFlags := cmd.RunE, cmd.FlagErrorFunc()
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return keep(con, login, commandLine, cmd, func() error { return run(cmd, args) })
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return keep(con, login, commandLine, cmd, func() error { return explainFlags(cmd, err) })
	})
	if checkArgs := cmd.Args; checkArgs != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := checkArgs(cmd, args); err != nil {
				return keep(con, login, commandLine, cmd, func() error { return err })
			}
			return nil
		}
	}
}

// delivers reports whether a command waits for results. A wrong flag may have ended the parsing before --wait.
func delivers(cmd *cobra.Command, commandLine []string) bool {
	isSet := func(name string) bool { f := cmd.Flag(name); return f != nil && f.Value.String() != f.DefValue }
	waits := cmd.Flag("wait") == nil || isSet("wait") || slices.Contains(commandLine, "--wait")
	return waits && !isSet("dry-run") && !isSet("save")
}

// startOutput begins to keep the output of the command that d describes.
func startOutput(con *console.Console, login *logins.Login, d undo.Delivery) {
	if err := undo.Supersede(d.Folder); err != nil {
		con.Infof("cannot record this command for gridctl resume: %v", err)
	}
	if store, err := login.PendingStore(); err == nil { // The command reports any fault in its login.
		listing, _ := store.List() // Offer reports any damaged record.
		d.Login = store.Dir()
		for _, r := range slices.Concat(listing.Interrupted, listing.Lost) {
			d.Earlier = append(d.Earlier, jobs.Digest(r.Job))
		}
	}
	con.Kept = &undo.Output{Delivery: d}
}

func keep(con *console.Console, login *logins.Login, commandLine []string, cmd *cobra.Command, run func() error) error {
	if !delivers(cmd, commandLine) {
		return run()
	}
	noJob := jobs.DigestOf([]byte(rand.Text()))
	startOutput(con, login, undo.Delivery{Job: noJob, Line: NewInvocation(commandLine, "").line, Folder: provenance.Resolved(".")})
	err := run()
	if con.Kept.Job == noJob { // Otherwise delivery.End has decided.
		delivery.KeepOutput(con, err)
	}
	return err
}

// findDelivered returns the login's finished command that resume's arguments mean, or nil. Only its ID selects any other command
// than the last one of the current folder, or one beside or after which an undelivered command has run there.
func findDelivered(store pending.Store, l pending.Listing, args []string) *undo.Delivery {
	here, all := provenance.Resolved("."), undo.Deliveries()
	i := slices.IndexFunc(all, func(d undo.Delivery) bool { return len(args) > 0 && catalog.IsIDPrefix(args[0], jobs.JobID(d.Job)) })
	if i < 0 {
		i = slices.IndexFunc(all, func(d undo.Delivery) bool { return d.Folder == here && !d.Superseded })
		isLater := func(r pending.Record) bool {
			return r.Folder.Resolved == here && !slices.Contains(all[i].Earlier, jobs.Digest(r.Job))
		}
		if i < 0 || len(args) > 0 && args[0] != all[i].Name || slices.ContainsFunc(slices.Concat(l.Interrupted, l.Lost), isLater) {
			return nil
		}
	}
	if all[i].Login != store.Dir() {
		return nil
	}
	return &all[i]
}

// printAgain gives the standard output and the error of a finished command. It writes no files.
func printAgain(con *console.Console, d *undo.Delivery) error {
	con.Infof("the command ended at %s in %s, so this is its output again: %s", wording.Minute(d.Time), d.Folder, d.Line)
	if err := d.Print(con.Wrap(con.Stdout)); err != nil || d.Failure == "" {
		return err
	} else if d.Incomplete {
		return cmdline.Incomplete(errors.New(d.Failure))
	}
	return errors.New(d.Failure)
}
