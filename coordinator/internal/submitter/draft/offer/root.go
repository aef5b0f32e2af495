package offer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/keyboard"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// Root returns the folder of a job that starts in dir, and the Manifest.StartFolder in it. named is the user's choice of a folder
// above dir, or "". A relative one starts at the current folder.
func Root(named, dir string) (root, start string, _ error) {
	if named == "" {
		return dir, "", nil
	}
	root = provenance.Resolved(physicalPath(named))
	start, err := filepath.Rel(root, provenance.Resolved(physicalPath(dir)))
	switch start = filepath.ToSlash(start); {
	case err != nil || !filepath.IsLocal(start):
		return "", "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "the root %s does not contain %s", root, provenance.Resolved(dir)), "name a folder above it, such as ..")
	case start == ".":
		return dir, "", nil
	case isHome(root):
		return "", "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "the root %s is a home folder, or contains one", root), "move the project's folders into a folder of their own")
	case !manifest.IsValidPath(start) || strings.ContainsAny(start, "*?[{"):
		return "", "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "units cannot start in %q", start), "rename that folder, without * ? [ { or a backslash")
	}
	return root, start, nil
}

// physicalPath lets .. lead where it does for a script, even if the current folder was entered through a link.
func physicalPath(name string) string {
	if filepath.IsLocal(name) || strings.HasPrefix(name, "..") {
		return filepath.Join(provenance.Resolved("."), name)
	}
	return name
}

// HighestRoot returns the top of the repository that contains a folder. Without one, it returns the highest folder that can be a root.
func HighestRoot(dir string) (top string, isRepository bool) {
	for top = provenance.Resolved(physicalPath(dir)); ; top = filepath.Dir(top) {
		if slices.ContainsFunc([]string{".git", ".hg", ".svn"}, func(name string) bool { return canOpen(filepath.Join(top, name)) }) {
			return top, true
		}
		if parent := filepath.Dir(top); isHome(parent) || !canOpen(parent) {
			return top, false
		}
	}
}

func canOpen(name string) bool {
	f, err := os.Open(name)
	return err == nil && f.Close() == nil
}

// AgreesToRoot reports whether the user makes a folder above Job.Dir the job's folder. reason is a sentence about the job's need for
// it. A yes counts for the root, script, grid and group. Options.Send and DefaultVariable never answer this question.
func AgreesToRoot(ctx context.Context, j Job, root, reason string, o Options) (bool, error) {
	c := &chooser{project: &project{Job: &j, resolved: provenance.Resolved(j.Dir)}, Options: o}
	r, answer := c.load(), fmt.Sprint(c.scope().checksum(), " ", root)
	if slices.Contains(r.Roots, answer) || c.Terminal == nil {
		return slices.Contains(r.Roots, answer), nil
	}
	r, err := c.update(ctx, r, func(r *folderRecord) (isChanged bool, _ error) {
		if slices.Contains(r.Roots, answer) || !c.Terminal.IsFree() { // Another command of make -j has asked meanwhile.
			return false, nil
		}
		reply, err := c.Terminal.Ask(ctx, fmt.Sprintf("%s\nMake %s the job's folder? The job can then send files from all of that folder, "+
			"and write results there. [y/N] ", reason, printable(root)))
		if errors.Is(err, keyboard.ErrNoAnswer) || err == nil && !keyboard.IsYes(reply) {
			return false, nil
		} else if err != nil {
			return false, err
		}
		*r = c.reload(*r)
		r.Roots = append(r.Roots, answer)
		return true, nil
	})
	return slices.Contains(r.Roots, answer), err
}
