package offer

import (
	"context"
	"fmt"
	"slices"
)

// yesLasts reports whether a yes has covered this folder earlier in the same run of make, or the same process of a client.
func (c *chooser) yesLasts(r folderRecord) bool {
	for audience, run := range r.Restricted {
		if audience != c.audience() && run == currentMakeRun() { // A new file may be a result of that job.
			return false
		}
	}
	return c.hasAgreed() || slices.ContainsFunc(r.Approvals, func(a approval) bool {
		return a.Grid == c.Answers.grid && a.Group == c.Group && a.Make != makeRun{} && a.Make == currentMakeRun()
	})
}

func (c *chooser) hasAgreed() bool { return c.Agreed == c.outputScope().checksum() }

// audience identifies the machines that see a job's results.
func (c *chooser) audience() string { return fmt.Sprintf("group %q, local %t", c.Group, c.IsLocal) }

// recordRestriction stores that this run of make has a confidential or local job.
func (c *chooser) recordRestriction(ctx context.Context) error {
	if c.Group == "" && !c.IsLocal || c.Answers.dir == "" || currentMakeRun() == (makeRun{}) {
		return nil
	}
	_, err := c.update(ctx, folderRecord{Folder: c.resolved}, func(r *folderRecord) (bool, error) {
		if r.Restricted == nil {
			r.Restricted = map[string]makeRun{}
		}
		isNew := r.Restricted[c.audience()] != currentMakeRun()
		r.Restricted[c.audience()] = currentMakeRun()
		return isNew, nil
	})
	return err
}

// renewApproval stores that a yes lasts for this run of make, and the new files that it has covered so far. A run on this computer adds
// no files, because a later submission would send them unseen.
func (c *chooser) renewApproval(ctx context.Context, approved approval) error {
	c.excludeByContent(&c.all)
	run, hasNewFiles := currentMakeRun(), len(c.filesOutside(approved.Paths)) > 0
	if isLasting := c.hasAgreed() || run != (makeRun{}); !isLasting || !hasNewFiles && approved.Make == run || hasNewFiles && c.IsLocal {
		return nil
	}
	_, err := c.update(ctx, folderRecord{Folder: c.resolved}, func(r *folderRecord) (bool, error) {
		r.approve(c.approvalOfAll(*r))
		return true, nil
	})
	return err
}
