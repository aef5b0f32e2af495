package ctl

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
)

// offerResume handles a command line that repeats an interrupted one. It reports whether it has resumed that command.
func (a *app) offerResume(ctx context.Context, timeout time.Duration) (resumed bool, _ error) {
	store, listing, err := a.listPending()
	if err != nil || len(listing.Interrupted) == 0 {
		return false, nil // The submission reports a missing login, after any mistakes in the job.
	}
	folder, err := pending.CurrentFolder()
	if err != nil {
		return false, err
	}
	fingerprint := a.fingerprint()
	for _, r := range slices.Backward(listing.Interrupted) {
		if r.Fingerprint != fingerprint || r.Folder.Resolved != folder.Resolved || r.Ended || a.discardIfUnknown(ctx, store, r.Job) {
			continue
		}
		a.say("the same command submitted job %s at %s, and has not delivered its results", r.Job.Short(), wording.Minute(r.Started))
		agreed, err := a.askDespitePipe(ctx, "resume that job, which lacks any later changes to your files, instead of submitting a new one?", false)
		if agreed {
			return true, a.resume(ctx, store, r.Job, resumeOptions{timeout: timeout})
		} else if err == nil {
			a.hint(fmt.Sprintf("this command is a new job: finish the earlier one with %s, or stop it with gridctl cancel %s", a.resumeCommand(r.Job), r.Job.Short()))
		}
		return false, err
	}
	return false, nil
}

// discardIfUnknown deletes the record of a command that was killed before its job was admitted, and reports whether it has done so.
func (a *app) discardIfUnknown(ctx context.Context, store pending.Store, id jobs.JobID) (discarded bool) {
	err := a.withGrid(ctx, func(g *gridclient.Client) error {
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
		a.warn(err.Error())
	}
	return discarded
}

// fingerprint identifies the command line, together with the values that it has read from files or standard input.
func (a *app) fingerprint() string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%q", a.args)
	if a.oneLine != nil {
		fmt.Fprintf(sum, "%q %x", a.oneLine.Units.Columns, a.oneLine.pipedDigest)
	}
	return hex.EncodeToString(sum.Sum(nil))
}
