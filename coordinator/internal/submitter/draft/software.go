package draft

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/projectenv"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/coordinator/internal/submitter/software"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/tools"
)

// softwareChoice describes the packages that a line gets without a flag.
type softwareChoice struct {
	projectFile string   // from which the job takes its packages, or ""
	programs    []string // that may need the user's software
	// before is the job without the packages that package software has chosen. It is nil if that had nothing to decide.
	before *jobfile.Spec
	wheels map[string]pythonenv.Wheel // the copies of the user's packages, by path
	dir    string                     // that has those copies
}

// addSoftware gives a job the packages that it does not list itself. An installed environment wins over the project's file.
func (d *Draft) addSoftware(ctx context.Context, o *Options) error {
	isNamed := d.line == nil || d.line.listsPackages()
	if isNamed && d.Spec.EnvironmentFile != jobfile.ActiveEnvironment {
		return d.pinPython()
	}
	if d.listPrograms(); isNamed {
		return d.chooseSoftware(ctx, o, false)
	}
	if err := d.activateEnvironment(ctx, o); err != nil {
		return err
	}
	d.reportPrograms(o.Notify)
	file, installed := d.findProjectFile(), projectenv.Active(cmp.Or(software.PythonOf(d.software.programs), "python3"))
	if file == "" {
		return d.chooseSoftware(ctx, o, false)
	}
	if doubt := d.Spec.Followed.Doubt; installed != "" && doubt != "" {
		o.Notify(notice.Infof("%v: cannot tell which code %s runs", software.ErrNoDiscovery, doubt))
	} else if installed != "" && o.CountPrograms != nil {
		err := d.chooseSoftware(ctx, o, true)
		if !errors.Is(err, software.ErrNoDiscovery) {
			return err
		}
		o.Notify(notice.Infof("%v", err))
	}
	o.Notify(notice.Infof("the packages come from %s", file))
	d.software.projectFile = file
	d.listPrograms()
	if err := d.usePackages(jobfile.PackageList{Environment: file}); err != nil {
		return err
	}
	if err := d.pinPython(); err != nil {
		return err
	}
	return d.chooseSoftware(ctx, o, false)
}

// chooseSoftware adds the packages that package software chooses. hasFallback is that of software.Options.
func (d *Draft) chooseSoftware(ctx context.Context, o *Options, hasFallback bool) error {
	if o.CountPrograms == nil || !hasFallback && !slices.ContainsFunc(d.software.programs, software.Concerns) {
		return nil
	}
	err := d.Spec.ResolvePackages(ctx, environment.Options{Notify: software.OnlyProgress(o.Notify)})
	if err != nil && o.Purpose == Save && ctx.Err() == nil { // Such a job is saved, so that the user can correct it.
		o.Notify(notice.Warningf("the saved job may lack packages: %v", err))
		return nil
	} else if err != nil {
		return err
	}
	options := d.softwareOptions(o.Notify, o.CountPrograms)
	options.WillRun, options.HasFallback = o.downloads(), hasFallback
	choice, err := software.Choose(ctx, d.Spec, options)
	if err != nil {
		return err
	}
	if err := d.useChoice(choice, o.Purpose); err != nil {
		return err
	}
	if o.Purpose == Save && len(choice.Python.Wheels) > 0 {
		o.Notify(notice.MayDiffer.Newf("the saved job runs the copies of your packages in %s, so save it again after you change one", d.line.PackagesDir))
	}
	return nil
}

func (l *Line) listsPackages() bool {
	return len(l.Definition.Packages.Specs) > 0 || l.Definition.Packages.Environment != ""
}

// useChoice adds packages to a job, and writes their files.
func (d *Draft) useChoice(choice software.Choice, purpose Purpose) error {
	line := cmp.Or(d.line, &Line{PackagesDir: ".gridctl-" + d.Spec.Job.Name + "-packages"})
	dir, list, local := line.PackagesDir, line.Definition.Packages, line.PackagesDir
	if d.line == nil { // The folder has the copies of an earlier submission.
		local = filepath.Join(d.Spec.StartDir(), dir)
		if err := os.RemoveAll(local); err != nil {
			return err
		}
	}
	if _, err := os.Lstat(local); err == nil && choice.Python.HasFiles() && !line.ReplacePackages {
		return jobs.WithHint(jobs.Errorf(jobs.Exists, "%s exists", dir), "--replace overwrites it")
	}
	if d.software.dir = path.Join(d.Spec.Job.StartFolder, dir); list.Environment == jobfile.ActiveEnvironment {
		list.Environment = ""
	}
	d.software.before, d.software.wheels = d.Spec, map[string]pythonenv.Wheel{}
	d.files = d.sentFiles(nil)
	for _, wheel := range choice.Python.Wheels {
		d.software.wheels[path.Join(d.software.dir, wheel.Name)], list.Wheels = wheel, append(list.Wheels, path.Join(dir, wheel.Name))
		d.files = append(d.files, contentsOf(wheel)...)
	}
	if purpose == Save { // A job that was saved earlier may name these files, so a refusal must leave them as they are.
		if err := RefuseToSave(d.Contents(nil), d.accepted); err != nil {
			return err
		}
	}
	if err := choice.Python.Write(local, cmp.Or(line.Backups, &undo.Backups{})); err != nil {
		return err
	}
	slices.Sort(list.Wheels)
	if list.Specs = append(list.Specs, choice.Packages...); len(choice.Python.Pins) > 0 {
		list.Environment = path.Join(dir, pythonenv.RequirementsFile)
	}
	return d.usePackages(list)
}

func (d *Draft) usePackages(list jobfile.PackageList) error {
	if d.line != nil {
		d.line.Definition.Packages = list
	}
	spec, err := d.Spec.WithPackages(list, d.name)
	if err == nil {
		d.Spec = spec
	}
	return err
}

// contentsOf lists the files of a copied package. They stand for its wheel, because the user has not chosen them.
func contentsOf(wheel pythonenv.Wheel) (files []sent.File) {
	for name, size := range wheel.Files {
		f := sent.File{Path: wheel.Name + "/" + name, Reason: "in your installed package " + wheel.Project, Bytes: size}
		if wheel.Editable && !slices.Contains([]string{".py", ".pyi", ".typed"}, path.Ext(name)) {
			f.Concern = "it is data in an editable install"
		}
		files = append(files, f)
	}
	return files
}

func (d *Draft) softwareOptions(notify func(notice.Notice), count func(string, []string) (map[string]tools.Count, error)) software.Options {
	o := software.Options{Notify: notify}
	if count != nil {
		o.Count = func(programs []string) (map[string]tools.Count, error) { return count(d.GroupName(), programs) }
	}
	if d.line != nil {
		o.IsOneLine, o.Arguments, o.ProjectFile = true, d.line.Arguments, d.software.projectFile
	}
	return o
}

// reviewSoftware names a job's versions and the packages that it should list, unless addSoftware has done so. Only a submission asks
// the grid.
func (d *Draft) reviewSoftware(ctx context.Context, o *Options) error {
	if o.CountPrograms == nil || d.software.before != nil {
		return nil
	}
	options := d.softwareOptions(o.Notify, o.CountPrograms)
	if o.Purpose != Submit {
		options.Count = nil
	}
	return software.Review(ctx, d.Spec, options)
}

// SoftwareRemedy returns the packages to add to a job whose units have missed a program or some R packages, or "". d may be nil.
func (d *Draft) SoftwareRemedy(ctx context.Context, rPackages []string) string {
	if d == nil {
		return ""
	}
	spec := d.Spec
	if d.software.before != nil { // -p replaces the chosen packages, so it must repeat them.
		spec = d.software.before
	}
	return software.Remedy(ctx, spec, rPackages, d.softwareOptions(d.packages.Notify, nil))
}
