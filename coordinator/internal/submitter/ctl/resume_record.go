package ctl

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// pendingStore returns the store of the current login.
func (login *Login) pendingStore() (pending.Store, error) {
	folder, err := login.loginFolder()
	if err != nil {
		return pending.Store{}, err
	}
	return pending.Open(folder)
}

// listPending lists the login's undelivered commands. It reports those that have expired or cannot be read.
func (login *Login) listPending() (pending.Store, pending.Listing, error) {
	store, err := login.pendingStore()
	if err != nil {
		return store, pending.Listing{}, err
	}
	listing, err := store.List()
	if err != nil {
		login.con.warn(err.Error())
	}
	for _, r := range listing.Lost {
		login.con.say("job %s expired on %s before its command was resumed: %s", r.Job.Short(), untilText(r.Expires), r.Line)
		login.con.hint("any results that it had downloaded are in its results folder; it ran in " + r.Folder.Path)
	}
	return store, listing, nil
}

// invocation describes a command for its record.
type invocation struct {
	line, fingerprint string // see pending.Record
	// temporary and parallel are the optional parts of the record.
	temporary []string
	parallel  *pending.Parallel
}

// newInvocation takes the command line without the program, and the values that it has read from files or standard input.
func newInvocation(args []string, values string) invocation {
	words, sum := []string{"gridctl"}, sha256.New()
	for _, arg := range args {
		words = append(words, program.QuoteArgument(arg))
	}
	fmt.Fprintf(sum, "%q%s", args, values)
	return invocation{line: shortCommand(strings.Join(words, " "), longCommandWidth), fingerprint: hex.EncodeToString(sum.Sum(nil))}
}

// beginWait records a command whose job is about to be uploaded. If that fails, it prints a warning and returns nil.
func beginWait(con *Console, login *Login, command invocation, id jobs.JobID, m *manifest.Manifest, o *resultsOptions, jobFolder string) (claim *pending.Claim) {
	store, storeErr := login.pendingStore()
	folder, folderErr := pending.CurrentFolder()
	err := errors.Join(storeErr, folderErr)
	if err == nil {
		claim, err = store.Create(pending.Record{
			Job: id, Name: m.Name, Started: time.Now(), Expires: m.Expires,
			Line: command.line, Fingerprint: command.fingerprint, Folder: folder, Temporary: command.temporary,
		}, pending.Details{
			Options: o.Options, OutputFormat: con.format, Redirected: !isTerminal(con.stdout), JobFolder: jobFolder, Allow: o.allow, Parallel: command.parallel,
		})
	}
	if err != nil {
		con.warn("leave this command running, because gridctl resume could not finish it: " + err.Error())
	}
	return claim
}

// markEnded records that a job, whose command may have been interrupted, is now cancelled or sealed.
func (login *Login) markEnded(id jobs.JobID) {
	store, err := login.pendingStore()
	if err == nil {
		err = store.MarkEnded(id)
	}
	if err != nil {
		login.con.warn(err.Error())
	}
}

// resumeCommand returns the command that resumes a job with the same login.
func (login *Login) resumeCommand(id jobs.JobID) string {
	return strings.Join(append([]string{"gridctl resume", id.Short()}, login.loginFlags...), " ")
}
