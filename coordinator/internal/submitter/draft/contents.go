package draft

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"unique"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/draft/winpath"
	"idlegrid/jobs/upload"
)

// listContents sets files and, with the unsent things, missing and Review.
func (d *Draft) listContents(withUnsent bool) (err error) {
	if d.files = d.sentFiles(nil); !withUnsent {
		return nil
	}
	if d.missing, err = d.findUnsent(); err == nil {
		_, d.Review.Mentioned = d.Missing()
	}
	return err
}

// sentFiles lists the files that are sent with a build of the job; see jobfile.Spec.Sources.
func (d *Draft) sentFiles(build *upload.Build) []sent.File {
	files, folder, languages := make([]sent.File, 0, len(d.Spec.Inputs)+len(d.Spec.UnitInputs)), os.DirFS(d.Spec.Dir), languagesOf(d.Spec)
	for source := range d.Spec.Sources(build) {
		if wheel, isCopy := d.software.wheels[source.Path]; isCopy {
			files = append(files, contentsOf(wheel)...)
			continue
		}
		f := sent.File{Path: source.Path, Bytes: source.Size, Reason: unique.Make(source.Reason).Value(), Named: source.Origin == jobfile.Named}
		if path.Base(f.Path) != "desktop.ini" && winpath.IsHidden(folder, f.Path) { // Explorer writes that file.
			f.Concern = "it is hidden"
		}
		if d.line != nil {
			d.line.explain(&f, source.Entry)
		}
		files = append(files, f)
	}
	if d.line != nil {
		files = append(files, d.line.unlistedValueFiles(files)...)
	}
	for i := range files {
		files[i].Language = languages[files[i].Path]
	}
	slices.SortFunc(files, func(a, b sent.File) int { return strings.Compare(a.Path, b.Path) })
	return files
}

// withoutFiles returns those of some folders that have none of the files.
func withoutFiles(names []string, files []sent.File) []string {
	hasFiles := map[string]bool{}
	for _, f := range files {
		folders.AddWithParents(hasFiles, path.Dir(f.Path))
	}
	return slices.DeleteFunc(append([]string{}, names...), func(name string) bool { return hasFiles[name] })
}

// NamedFolders returns the folders that the job names, and sends without files.
func (d *Draft) NamedFolders() []string {
	return slices.DeleteFunc(withoutFiles(d.Spec.Job.Folders, d.files), func(name string) bool { return slices.Contains(d.Spec.SelectedFolders, name) })
}

// Contents describes all that is sent with a build of the job, which may be a subset. If it is nil, all units count. The caller must not
// change the files.
func (d *Draft) Contents(build *upload.Build) sent.Job {
	j := sent.Job{Files: d.files, Variables: []string{}, Group: d.GroupName(), Open: d.open}
	if build != nil && build.Manifest.Units != d.Spec.Job.Units {
		j.Files = d.sentFiles(build)
	}
	j.Folders = withoutFiles(d.Spec.Job.Folders, j.Files)
	for _, v := range d.Spec.Job.Env {
		if function, isFunction := strings.CutPrefix(v.Name, calls.FunctionPrefix); isFunction {
			v.Name = strings.TrimRight(function, "%") + "()"
		}
		if !jobfile.IsPlaceholder(v.Value) {
			j.Variables = append(j.Variables, v.Name)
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
	first, member, _ := strings.Cut(f.Path, "/")
	if wheel, isCopy := d.software.wheels[path.Join(d.software.dir, first)]; isCopy {
		return wheel.Open(member)
	}
	if filepath.IsAbs(f.Path) { // a file of values
		return os.Open(f.Path)
	}
	return os.Open(filepath.Join(d.Spec.Dir, filepath.FromSlash(f.Path)))
}
