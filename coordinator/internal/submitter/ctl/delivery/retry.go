package delivery

import (
	"encoding/json"
	"fmt"
	"slices"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// retryCommand returns the command that reruns the failed units, and delivers the results in the same way.
func (d *delivery) retryCommand() string {
	var failures []jobs.Failure
	for row := range d.Rows.All() {
		if row.Status == ledger.Failed {
			failures = append(failures, row.Failure)
		}
	}
	o, command := &d.Options, d.job.RetryCommand(failures)
	if o.NoFolder || o.Concat || o.Follow || o.Combine != "" || o.SkipVerify { // retry lacks these flags.
		return command + andThen + o.FetchCommand(d.job)
	}
	flags := o.folderArguments(d.job) + ExportArguments(o.exportsFromShell())
	isDefault := o.pathFromShell(o.Dir) == deliver.DefaultDir(d.job.Manifest()) && !o.Any()
	if isDefault && d.Claim == nil && (endedCommand(d.job) != nil || IsInterrupted(d.login, d.job)) {
		flags = " -d " + wording.QuotePath(o.Dir) + flags // Otherwise retry would deliver as that command did.
	}
	return command + " --wait" + flags + d.sealArgument
}

// sealArgument returns --seal=false if the user has given that flag, and otherwise "".
func (o *Options) sealArgument() string {
	if o.Seal == deliver.SealNever {
		return " --seal=false"
	}
	return ""
}

// HasDestination reports whether the user's flags say where the results go, and in which form.
func (o *Options) HasDestination() bool { return o.Dir != "" || o.Any() || o.Partial }

// IsInterrupted reports whether gridctl resume can finish the command that has submitted a job.
func IsInterrupted(login *logins.Login, j *job.Job) bool {
	_, listing, _ := login.ListPending() // The start of each command reports any damaged record.
	return slices.ContainsFunc(listing.Interrupted, func(r pending.Record) bool { return r.Job == j.ID() })
}

// endedCommand returns the command that has submitted a job and waited for it, or nil if this computer has not kept one.
func endedCommand(j *job.Job) *undo.Delivery {
	for _, d := range undo.Deliveries() {
		if jobs.JobID(d.Job) == j.ID() && d.Options != nil {
			return &d
		}
	}
	return nil
}

// Inherit takes the folder, the exports and --seal of the command that has submitted a job, if this computer has kept it, and enters that
// command's working directory. The web UI knows none of these paths, so its retry command relies on this. --replace is not
// inherited, because the files may have changed since the user gave that permission.
func (o *Options) Inherit(con *console.Console, j *job.Job) error {
	ended := endedCommand(j)
	if ended == nil {
		return nil
	}
	var earlier deliver.Options
	if err := json.Unmarshal(ended.Options, &earlier); err != nil {
		return fmt.Errorf("read the flags of the job's command: %w", err)
	}
	if shell, err := pending.CurrentFolder(); err != nil || shell.Resolved != ended.Folder {
		if err := (pending.Folder{Path: ended.Folder, Resolved: ended.Folder}).Enter(); err != nil {
			return jobs.WithHint(err, "choose another folder for the results with --wait -d FOLDER")
		}
		o.Origin = ended.Folder
	}
	o.Dir, o.Exports, o.AcceptRisks = earlier.Dir, earlier.Exports, slices.Concat(earlier.AcceptRisks, o.AcceptRisks)
	o.Temporary = false
	if o.Seal == deliver.SealSoon { // The user has given no --seal.
		o.Seal = earlier.Seal
	}
	flags := o.folderArguments(j) + ExportArguments(o.exportsFromShell()) + o.sealArgument()
	if ended.Superseded && o.Any() {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "a later command has run in %s, and this job's results could replace its files", ended.Folder),
			"to write only a results folder, add -d FOLDER; to deliver as the job's command did, add:%s", flags)
	} else if flags != "" {
		con.Infof("using the flags of the job's command:%s", flags)
	}
	return o.Check()
}
