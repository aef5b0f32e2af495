package ctl

import (
	"context"
	"fmt"
	"slices"
	"time"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
)

// offerResume handles a command line that repeats an interrupted one. It reports whether it has resumed that command.
func offerResume(ctx context.Context, con *Console, login *Login, command invocation, timeout time.Duration) (resumed bool, _ error) {
	store, listing, err := login.listPending()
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
		con.say("the same command submitted job %s at %s, and has not delivered its results", r.Job.Short(), wording.Minute(r.Started))
		agreed, err := con.askDespitePipe(ctx, "resume that job, which lacks any later changes to your files, instead of submitting a new one?", false)
		if agreed {
			return true, runResume(ctx, con, login, store, r.Job, resumeOptions{timeout: timeout})
		} else if err == nil {
			con.hint(fmt.Sprintf("this command is a new job: finish the earlier one with %s, or stop it with gridctl cancel %s", login.resumeCommand(r.Job), r.Job.Short()))
		}
		return false, err
	}
	return false, nil
}

// discardIfUnknown deletes the record of a command that was killed before its job was admitted, and reports whether it has done so.
func discardIfUnknown(ctx context.Context, con *Console, login *Login, store pending.Store, id jobs.JobID) (discarded bool) {
	err := login.withGrid(ctx, func(g *gridclient.Client) error {
		if discarded = g.IsUnknown(ctx, id); !discarded {
			return nil
		}
		claim, err := store.Claim(id)
		if err != nil {
			return err
		}
		return claim.Discard()
	})
	if discarded && err != nil { // The submission reports a grid that cannot be reached.
		con.warn(err.Error())
	}
	return discarded
}
