package offer

import (
	"context"
	"io/fs"
	"slices"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// Job describes a job without its other files. Its paths have slashes, and are relative to Dir.
type Job struct {
	Dir       string
	Start     string   // see manifest.Manifest.StartFolder
	Sent      []string // the files that all or some units get
	UnitFiles []string // those of Sent that some units lack
	// Own describes the command's own files: its job.yaml, table, logs and results folder.
	Own []fs.FileInfo
	// Exclude returns a phrase for a file that this job must not get, or "". It is optional.
	Exclude func(name string) string
	// Script identifies the user's own code. A job that runs none has "", and needs no decision.
	Script  string
	Group   string // empty unless the job is confidential
	Reuses  bool
	IsLocal bool // it runs on this computer
}

// Options configure Choose. Only Notify and Wording are required.
type Options struct {
	// Send is the user's setting for this job, if any. It overrules Answers.
	Send    *bool
	Answers Answers
	// Default is the value of DefaultVariable.
	Default string
	// Agreed is the Choice.Scope of an earlier choice with IsAgreed, which the calling process has got for this folder. It is optional.
	Agreed string
	// Terminal is nil if there is no user to ask.
	Terminal Terminal
	Notify   func(notice.Notice)
	Wording  Wording
}

// Wording has the words that depend on how the user has written the job.
type Wording struct {
	Send, Decline string // such as "pass --send-folder"
	Inputs        string // such as "--input"
	Unit          string // "unit" or "call"
}

// Choice is the result of Choose. Its lists are sorted.
type Choice struct {
	Files, Folders []string // that go with the job
	// SharesUnitFiles is set if every unit also gets all of Job.UnitFiles.
	SharesUnitFiles bool
	// Unsent has the files that Options.Send would add.
	Unsent []string
	// Listed has the folders on whose entries the choice depends. It is empty if there is no offer.
	Listed []string
	// Scope is the value for provenance.Delivery.Scope of the job's outputs.
	Scope string
	// IsAgreed is set if a yes covers the whole offer.
	IsAgreed bool
	// IsFinal is set if no change of the folder would change the choice.
	IsFinal bool
}

// chooser is the state of one call of Choose.
type chooser struct {
	*project
	Options
	all      survey
	choice   Choice
	hasAsked bool
}

// Choose returns the other files and folders that go with a job. It may ask the user. If the error is ErrUndecided, the choice is
// still valid, but the job must not run.
func Choose(ctx context.Context, j Job, o Options) (Choice, error) {
	p, err := openProject(&j)
	if err != nil {
		return Choice{}, err
	}
	defer p.close()
	c := &chooser{project: p, Options: o, all: p.searchAll()}
	if err := c.recordRestriction(ctx); err != nil {
		return Choice{}, err
	}
	var chosen survey
	switch {
	case o.Send != nil && *o.Send:
		chosen, err = c.chooseAll()
	case o.Send == nil && j.Script != "":
		chosen, err = c.decide(ctx)
	default:
		c.choice.IsFinal = true
	}
	c.choice.Files, c.choice.Folders, c.choice.Listed = pathsOf(chosen.files), chosen.folders, c.all.listed
	c.choice.Unsent, c.choice.Scope = pathsOf(c.filesOutside(c.choice.Files)), c.outputScope().checksum()
	return c.choice, err
}

func (c *chooser) scope() scope { return scope{Script: c.Script, Grid: c.Answers.grid, Group: c.Group} }

// outputScope has no grid for a run on this computer, whose outputs no PC has seen.
func (c *chooser) outputScope() scope {
	if c.IsLocal {
		return scope{Script: c.Script, Group: c.Group}
	}
	return c.scope()
}

func (c *chooser) chooseAll() (survey, error) {
	if c.all.refusal != nil {
		return survey{}, jobs.WithHint(jobs.Errorf(jobs.Invalid, "the folder cannot go with the job: %s %w", c.resolved, c.all.refusal),
			"name the files that the job needs with %s and %s, or move the job into a smaller folder", c.Wording.Inputs, c.Wording.Decline)
	}
	c.excludeByContent(&c.all)
	return c.send(c.all), nil
}

// chooseApproved returns the files that have an approval. They still go if the folder has since outgrown the limits.
func (c *chooser) chooseApproved(approved []string) (survey, error) {
	chosen := c.searchAmong(approved)
	if chosen.refusal != nil {
		return survey{}, jobs.WithHint(
			jobs.Errorf(jobs.Invalid, "the files that you have agreed to send no longer fit: %s %w", c.resolved, chosen.refusal),
			"run gridctl forget-answers in that folder, and name the files that the job needs with %s", c.Wording.Inputs)
	}
	c.excludeByContent(&chosen)
	chosen.folders = slices.Compact(slices.Sorted(slices.Values(append(chosen.folders, c.completeFolders(pathsOf(chosen.files))...))))
	return c.send(chosen), nil
}

// send completes the choice for a job that gets some files of its folder.
func (c *chooser) send(chosen survey) survey {
	if !c.hasAsked {
		c.reportExcluded(chosen.excluded)
	}
	c.shareUnitFiles(chosen.files)
	return chosen
}

// completeFolders returns the visible folders that have no offered file outside a sorted list. The others would wrongly look empty.
func (c *chooser) completeFolders(paths []string) []string {
	isIncomplete := folders.ParentsOf(slices.Values(pathsOf(c.filesOutside(paths))))
	return slices.DeleteFunc(slices.Clone(c.all.folders), func(dir string) bool { return isIncomplete[dir] })
}

// filesOutside returns the files of the whole offer that a sorted list lacks.
func (c *chooser) filesOutside(paths []string) []file {
	return slices.DeleteFunc(slices.Clone(c.all.files), func(f file) bool {
		_, isListed := slices.BinarySearch(paths, f.path)
		return isListed
	})
}

// reportExcluded names the files that the user may expect to be sent.
func (c *chooser) reportExcluded(excluded []exclusion) {
	names := describeExcluded(excluded)
	if len(names) == 0 {
		return
	}
	n := notice.Infof("not sent with the folder: %s", sent.List(names))
	if slices.ContainsFunc(excluded, exclusion.mayBeNeeded) {
		n.Kind, n.Hint = notice.Warning, "if the job needs such a file, and the PCs may read it, name it with "+c.Wording.Inputs
	}
	c.Notify(n)
}
