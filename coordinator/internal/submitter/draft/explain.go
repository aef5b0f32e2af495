package draft

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
)

// hardLinkError matches the refusals of gzip, bzip2 and xz to replace a file that has several links.
var hardLinkError = regexp.MustCompile(`(?m)^(gzip|gunzip|bzip2|bunzip2|xz|unxz): .* has (\d+ other link|more than one hard link)`)

// parentError matches an error about a path that starts in a parent folder.
var parentError = regexp.MustCompile(`(No such file|Read-only file).*[\s'"‘]\.\./|[\s'"‘]\.\./.*(No such file|Read-only file)`)

// Advice is the cause of a unit's failure. Callers word the remedy for Input and Folder, because it depends on how the job was written.
type Advice struct {
	Cause  string // empty if it is unknown
	Input  string // a path to send; optional
	Folder string // a folder to create, which is enough if the units only write there; optional
}

// ExplainFailure returns advice if a failed unit's standard error says that it lacks a file or folder which is in the job's
// folder, or that a program refused an input because it is a hard link.
func ExplainFailure(spec *jobfile.Spec, stderr []byte) Advice {
	if match := hardLinkError.FindSubmatch(stderr); match != nil {
		return Advice{Cause: fmt.Sprintf("shared and large inputs are hard links in a unit: write %s -f, which is safe there", match[1])}
	}
	sent := sentFolders(spec)
	for _, m := range (&unsent.Review{Dir: spec.Dir, Start: spec.Job.StartFolder, AbsolutePath: spec.Job.AbsolutePath}).ReportedMissing(stderr) {
		info, err := os.Stat(filepath.Join(spec.Dir, filepath.FromSlash(m.Name)))
		switch dir := path.Dir(m.Name); {
		case err != nil, m.Kind == unsent.Outside, sent[m.Name], slices.Contains(spec.Inputs, m.Name):
		case slices.Contains(spec.UnitInputs, m.Name):
			if group := unsent.GroupOf(m.Name); !spec.Job.SharesUnitFiles() && strings.Contains(m.Reason, "No such file") {
				return Advice{Cause: fmt.Sprintf("each unit gets only its own part of %q", group), Input: group}
			}
		case m.Kind == unsent.Folder && spec.Job.IsNative():
			return Advice{Cause: fmt.Sprintf("the folder %q does not exist in the unit", m.Name), Folder: m.Name}
		case m.Kind == unsent.Folder:
		case info.IsDir():
			return Advice{Cause: fmt.Sprintf("the folder %q is not sent with the job", m.Name), Input: m.Name, Folder: m.Name}
		case !sent[dir] && spec.Job.IsNative():
			return Advice{Cause: fmt.Sprintf("%q is in the job's folder but is not sent", m.Name), Input: m.Name, Folder: dir}
		default:
			return Advice{Cause: fmt.Sprintf("%q is in the job's folder but is not sent", m.Name), Input: m.Name}
		}
	}
	if parentError.Match(stderr) {
		return Advice{Cause: "the units cannot leave the job's folder: if a path with ../ does, pass --root with the folder above"}
	}
	return Advice{}
}

// sentFolders returns the folders that some units of a job have.
func sentFolders(spec *jobfile.Spec) map[string]bool {
	sent := folders.ParentsOf(slices.Values(spec.Inputs), slices.Values(spec.UnitInputs))
	for _, name := range spec.Job.Folders {
		folders.AddWithParents(sent, name)
	}
	sent["."] = true
	return sent
}
