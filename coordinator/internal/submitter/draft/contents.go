package draft

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/jobs/upload"
)

// Contents describes the entries that are sent with a build of the job, which may be a subset. If it is nil, all units count.
func (d *Draft) Contents(build *upload.Build) sent.Job {
	entries := d.Entries
	if build != nil && build.Manifest.Units != d.Spec.Job.Units {
		entries = d.sentEntries(build)
	}
	j := sent.Job{Files: make([]sent.File, 0, len(entries)), Variables: []string{}, Folders: []string{}, Group: d.GroupName(), Open: d.open}
	languages := languagesOf(d.Spec)
	for _, e := range entries {
		switch {
		case !e.Sent:
		case e.Kind == unsent.Folder:
			j.Folders = append(j.Folders, e.Path)
		case e.Kind == unsent.Variable:
			j.Variables = append(j.Variables, e.Path)
		default:
			j.Files = append(j.Files, sent.File{
				Path: e.Path, Bytes: e.Bytes, Reason: e.Reason, Named: e.Origin == jobfile.Named, Language: languages[e.Path], Concern: e.Concern,
			})
		}
	}
	j.Secrets = sent.SecretsIn(commandAndValues(d.Spec), "the command or its values")
	if d.line != nil {
		j.Secrets = append(j.Secrets, d.line.functionsWithPasswords()...)
	}
	return j
}

// languagesOf returns the languages of the scripts that a job runs or imports, by path.
func languagesOf(job *jobfile.Spec) map[string]calls.Language {
	languages := map[string]calls.Language{}
	for _, name := range job.Imports {
		languages[name] = calls.Other
	}
	for _, c := range job.Followed.Calls {
		languages[c.Script] = c.Language
		if c.Program == "source" || c.Program == "." { // Package calls does not treat an activation script as shell code.
			languages[c.Script] = calls.Shell
		}
	}
	return languages
}

func commandAndValues(job *jobfile.Spec) []string {
	texts := slices.Clone(job.Job.Args)
	if job.Job.Combine != nil {
		texts = append(texts, job.Job.Combine.Args...)
	}
	if job.Table != nil {
		for _, c := range job.Table.Columns {
			texts = append(texts, c.Values...)
		}
	}
	return texts
}

// open is sent.Job.Open.
func (d *Draft) open(f sent.File) (fs.File, error) {
	if first, member, _ := strings.Cut(f.Path, "/"); d.line != nil {
		if wheel, isCopy := d.software.wheels[path.Join(d.line.PackagesDir, first)]; isCopy {
			return wheel.Open(member)
		}
	}
	if filepath.IsAbs(f.Path) { // a file of values
		return os.Open(f.Path)
	}
	return os.Open(filepath.Join(d.Spec.Dir, filepath.FromSlash(f.Path)))
}
