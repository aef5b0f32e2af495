package offer

import (
	"context"
	"io/fs"
	"slices"

	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/jobs"
	"idlegrid/jobs/folders"
	"idlegrid/jobs/notice"
)

// Job describes a job without its other files. Its paths have slashes, and are relative to Dir.
type Job struct {
	Dir  string
	Sent []string // the files that all or some units get
	// Own describes the command's own files: its job.yaml, table, logs and results folder.
	Own []fs.FileInfo
	// Exclude returns a phrase for a file that this job must not get, or "". It is optional.
	Exclude func(name string) string
	// IsOutput reports whether the job names a file as one of its outputs. It is optional.
	IsOutput func(name string) bool
	// Script identifies the user's own code. A job that runs none has "", and gets no question.
	Script string
	Group  string // empty unless the job is confidential
}

// Options configure Choose. Only Notify and Wording are required.
type Options struct {
	// Send is the user's setting for this job, if any. It overrules Answers.
	Send    *bool
	Answers Answers
	// Terminal is nil if there is no user to ask.
	Terminal Terminal
	Notify   func(notice.Notice)
	Wording  Wording
}

// Wording has the names of two settings, as the user would write them.
type Wording struct{ SendFolder, Inputs string }

// Choice is the result of Choose. Its lists are sorted.
type Choice struct {
	Files, Folders []string // that go with the job
	// Unsent has the files that Options.Send would add.
	Unsent []string
	// Listed has the folders on whose entries the choice depends. It is empty if there is no offer.
	Listed []string
	// NeedsAnswer is set if a user on a terminal would probably be asked.
	NeedsAnswer bool

	hasAllFiles  bool
	emptyFolders []string // the visible folders without a file that is sent
}

// IsWhole reports whether a trial run could find nothing missing, if a unit has all files of the job and some further folders.
func (c Choice) IsWhole(unitFolders []string) bool {
	exists := map[string]bool{}
	for _, dir := range unitFolders {
		folders.AddWithParents(exists, dir)
	}
	return c.hasAllFiles && !slices.ContainsFunc(c.emptyFolders, func(dir string) bool { return !exists[dir] })
}

// chooser is the state of one call of Choose.
type chooser struct {
	*project
	Options
	all         survey
	needsAnswer bool
	hasAsked    bool
}

// Choose returns the other files and folders that go with a job. It may ask the user.
func Choose(ctx context.Context, j Job, o Options) (Choice, error) {
	p, err := openProject(&j)
	if err != nil {
		return Choice{}, err
	}
	defer p.close()
	c := &chooser{project: p, Options: o, all: p.searchAll()}
	var chosen survey
	switch {
	case o.Send == nil:
		chosen, err = c.chooseByAnswer(ctx)
	case *o.Send:
		chosen, err = c.chooseAll()
	}
	return c.describe(chosen), err
}

func (c *chooser) chooseAll() (survey, error) {
	if c.all.refusal != nil {
		return survey{}, jobs.WithHint(jobs.Errorf(jobs.Invalid, "the folder cannot go with the job: %s %w", c.resolved, c.all.refusal),
			"remove %s and name the files that the job needs with %s, or move the job into a smaller folder", c.Wording.SendFolder, c.Wording.Inputs)
	}
	c.excludeByContent(&c.all)
	c.reportExcluded(c.all.excluded)
	return c.all, nil
}

// chooseByAnswer returns the files to which the user has agreed. They still go if the folder has since outgrown the limits.
func (c *chooser) chooseByAnswer(ctx context.Context) (survey, error) {
	record, err := c.loadAnswers(ctx)
	if err != nil {
		return survey{}, err
	}
	approved := record.pathsFor(c.scope())
	if len(approved) == 0 {
		if len(record.Approvals) > 0 && !c.hasAsked && len(c.all.files) > 0 {
			c.Notify(notice.Infof("not sent, because your yes in this folder is for another script, grid or group: %s", summarize(c.all.files)))
		}
		return survey{}, nil
	}
	c.excludeByContent(&c.all)
	chosen := c.searchAmong(approved)
	if chosen.refusal != nil {
		return survey{}, jobs.WithHint(
			jobs.Errorf(jobs.Invalid, "the files that you have agreed to send no longer fit: %s %w", c.resolved, chosen.refusal),
			"run gridctl forget-answers in that folder, and name the files that the job needs with %s", c.Wording.Inputs)
	}
	c.excludeByContent(&chosen)
	chosen.folders = append(chosen.folders, c.completeFolders(pathsOf(chosen.files))...)
	if chosen.folders = slices.Compact(slices.Sorted(slices.Values(chosen.folders))); c.hasAsked {
		return chosen, nil
	}
	c.reportExcluded(chosen.excluded)
	if unsent := c.newFiles(record); len(unsent) > 0 {
		c.Notify(notice.Infof("not sent, because your answer for this folder does not cover them: %s", summarize(unsent)))
	} else if c.all.refusal != nil {
		c.Notify(notice.Infof("only the files that you have agreed to are sent, because the folder now %v", c.all.refusal))
	}
	return chosen, nil
}

// completeFolders returns the visible folders that have no offered file outside a sorted list. The others would wrongly look empty.
func (c *chooser) completeFolders(paths []string) []string {
	isIncomplete := foldersOf(pathsOf(c.filesOutside(paths)))
	return slices.DeleteFunc(slices.Clone(c.all.folders), func(dir string) bool { return isIncomplete[dir] })
}

// foldersOf returns the folders that have some files at any depth.
func foldersOf(files []string) map[string]bool {
	found := map[string]bool{}
	for _, name := range files {
		folders.AddParents(found, name)
	}
	return found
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
	if slices.ContainsFunc(excluded, func(e exclusion) bool { return e.reason == tooLarge || e.reason == hasPassword }) {
		n.Kind, n.Hint = notice.Warning, "if the job needs such a file, and the PCs may read it, name it with "+c.Wording.Inputs
	}
	c.Notify(n)
}

func (c *chooser) describe(chosen survey) Choice {
	choice := Choice{Files: pathsOf(chosen.files), Folders: chosen.folders, Listed: c.all.listed, NeedsAnswer: c.needsAnswer}
	choice.Unsent = pathsOf(c.filesOutside(choice.Files))
	staysHome := slices.ContainsFunc(c.all.excluded, func(e exclusion) bool { return e.reason != unneeded })
	// If the letter case does not matter here, only a trial run finds the names that a Linux PC would miss.
	choice.hasAllFiles = c.all.refusal == nil && len(choice.Unsent) == 0 && !staysHome && !c.ignoresCase()
	hasFiles := foldersOf(choice.Files)
	choice.emptyFolders = slices.DeleteFunc(slices.Clone(c.all.folders), func(dir string) bool { return hasFiles[dir] || c.hasSentFiles(dir) })
	return choice
}
