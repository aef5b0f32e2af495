package ctl

import (
	"errors"
	"strings"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// resumableWait is the claim of this process on the job that it delivers.
type resumableWait struct {
	*pending.Claim
	resumed bool // another process has submitted the job
	// concluded is set if resuming would not change the command's result, even if that is an error.
	concluded bool
}

// pendingStore returns the store of the current login.
func (a *app) pendingStore() (pending.Store, error) {
	l, err := a.openLogins()
	if err == nil {
		err = l.checkCurrent()
	}
	if err != nil {
		return pending.Store{}, err
	}
	return pending.Open(l.folder(l.current))
}

// listPending lists the login's undelivered commands. It reports those that have expired or cannot be read.
func (a *app) listPending() (pending.Store, pending.Listing, error) {
	store, err := a.pendingStore()
	if err != nil {
		return store, pending.Listing{}, err
	}
	listing, err := store.List()
	if err != nil {
		a.warn(err.Error())
	}
	for _, r := range listing.Lost {
		a.say("job %s expired on %s before its command was resumed: %s", r.Job.Short(), untilText(r.Expires), r.Line)
		a.hint("any results that it had downloaded are in its results folder; it ran in " + r.Folder.Path)
	}
	return store, listing, nil
}

// beginWait records the command, whose job is about to be uploaded.
func (a *app) beginWait(id jobs.JobID, m *manifest.Manifest, o deliver.Options, jobFolder string) error {
	store, storeErr := a.pendingStore()
	folder, folderErr := pending.CurrentFolder()
	if err := errors.Join(storeErr, folderErr); err != nil {
		return err
	}
	words := []string{"gridctl"}
	for _, arg := range a.args {
		words = append(words, program.QuoteArgument(arg))
	}
	record := pending.Record{
		Job: id, Name: m.Name, Started: time.Now(), Expires: m.Expires,
		Line: shortCommand(strings.Join(words, " "), longCommandWidth), Fingerprint: a.fingerprint(), Folder: folder,
	}
	details := pending.Details{Options: o, OutputFormat: a.format, Redirected: !isTerminal(a.stdout), JobFolder: jobFolder, Allow: a.allow}
	if a.oneLine != nil {
		record.Temporary, details.Parallel = []string{pipedInputFolder(o.Dir), packagesFolder(o.Dir)}, &a.oneLine.Parallel
	}
	claim, err := store.Create(record, details)
	if err == nil {
		a.claim = &resumableWait{Claim: claim}
	}
	return err
}

// endWait deletes the command's record, unless resuming can overcome its error. It returns the error for the user.
func (a *app) endWait(err error) error {
	if a.claim == nil {
		return err
	}
	end := a.claim.Release
	switch {
	case err == nil:
		end = a.claim.Finish
	case a.claim.concluded && !errors.As(err, &joblogError{}):
		end = a.claim.Discard
	default:
		err = a.hintAtResume(err)
	}
	if err := end(); err != nil {
		a.warn("cannot clean up: " + err.Error())
	}
	return err
}

// markEnded records that a job, whose command may have been interrupted, is now cancelled or sealed.
func (a *app) markEnded(id jobs.JobID) {
	if a.claim != nil { // The record is this command's own.
		return
	}
	store, err := a.pendingStore()
	if err == nil {
		err = store.MarkEnded(id)
	}
	if err != nil {
		a.warn(err.Error())
	}
}

// resumeCommand returns the command that resumes a job with the same login.
func (a *app) resumeCommand(id jobs.JobID) string {
	return strings.Join(append([]string{"gridctl resume", id.Short()}, a.loginFlags...), " ")
}

// hintAtResume adds the next step to the error of a command that can be resumed.
func (a *app) hintAtResume(err error) error {
	switch command := a.resumeCommand(a.claim.Job); {
	case errors.Is(err, deliver.ErrProtected):
		return jobs.WithHint(err, "move it away and resume again, or overwrite it: %s --replace", command)
	case jobs.HintOf(err) == "":
		return jobs.WithHint(err, "to continue: %s", command)
	}
	return err
}
