package draft

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/agent/program"
	"idlegrid/agent/stage"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/tools"
)

// Stdin is the path that stands for standard input.
const Stdin = "-"

// stdinName is the file name in the problems of a job that comes from standard input.
const stdinName = "<stdin>"

// Source is a job as its user has written it: a Line, or else the job.yaml at Path.
type Source struct {
	Line  *Line
	Path  string
	Stdin io.Reader // for the path Stdin; optional
}

// Purpose is the caller's use of a draft.
type Purpose int

// The purposes.
const (
	Submit  Purpose = iota
	RunHere         // on this machine
	Check           // The packages are solved, but not downloaded.
	Save            // Only the contents and the Line's definition are needed.
)

// Options configure Prepare. Only Notify is required.
type Options struct {
	Purpose Purpose
	Notify  func(notice.Notice)
	// Allow lists the folders into which links in the job's folder may lead.
	Allow []string
	// Root is that of jobfile.Options.
	Root string
	// AbsolutePath is the path at which the units of a job with SkipUnsent see its folder. It is optional; see JudgeOwnPath.
	AbsolutePath string
	// Accepted has the risks that the user has accepted. Ask asks about any other risks to results; see also Draft.Approve.
	Accepted risk.Accepted
	Ask      Ask
	// Env has further variables of a job.yaml; see ParseEnv.
	Env    []string
	Folder FolderOptions
	// CountPrograms asks how many PCs of a group, or of the grid, have some programs. Without it, the user's software is not examined.
	CountPrograms func(group string, programs []string) (map[string]tools.Count, error)
	// SkipUnsent leaves out the search for things that are not sent, for a caller whose job.yaml only wraps the user's code.
	SkipUnsent bool
	// OnFiles is called when the files are chosen, before the slow work on the packages.
	OnFiles func()
}

func (o *Options) downloads() bool { return o.Purpose == Submit || o.Purpose == RunHere }

// Prepare checks a job and selects its contents, without reading its input files. Mistakes in the job are manifest.Problems. If
// the job is to run, a risk to its results is a *risk.Error.
func Prepare(ctx context.Context, source Source, o Options) (*Draft, error) {
	if err := o.Accepted.Check(); err != nil {
		return nil, err
	}
	d := &Draft{line: source.Line, accepted: o.Accepted, Adviser: &Adviser{Form: FileForm}}
	notify := o.Notify
	o.Notify = d.holdRisks(notify)
	if err := d.prepare(ctx, source, &o); err != nil {
		return nil, err
	}
	d.packages.Notify = notify
	return d, d.checkRisks(&o)
}

func (d *Draft) prepare(ctx context.Context, source Source, o *Options) error {
	if err := await.Call(ctx, func() error { return d.load(ctx, source, o) }); err != nil {
		return err
	}
	if d.line != nil {
		d.Adviser.Form = LineForm
	}
	if err := d.addSoftware(ctx, o); err != nil {
		return err
	}
	d.checkEnvironmentIsSent(o)
	if err := await.Call(ctx, func() error { return d.listContents(!o.SkipUnsent) }); err != nil {
		return err
	}
	if o.OnFiles != nil {
		o.OnFiles()
	}
	d.Adviser.Group, d.Adviser.Offered = d.GroupName(), d.others.Unsent
	if d.reportNotes(o.Notify); o.Purpose == Save {
		return nil
	}
	d.applyDefaults()
	if err := d.resolvePackages(ctx, o); err != nil {
		return err
	}
	if err := d.reviewSoftware(ctx, o); err != nil || o.Purpose != RunHere {
		return err
	}
	return d.CoverPlatforms(ctx, ThisMachine)
}

// read parses the job.
func (d *Draft) read(source Source) (*jobfile.Document, error) {
	switch {
	case d.line != nil:
		d.name = lineFile
		return d.line.Definition.Document(d.name, "."), nil
	case source.Path == Stdin && source.Stdin != nil:
		d.name = stdinName
		return jobfile.Read(source.Stdin, d.name, ".")
	}
	d.name, d.packages.LockFile = source.Path, strings.TrimSuffix(source.Path, filepath.Ext(source.Path))+".lock"
	d.Adviser.File = source.Path
	return jobfile.ReadFile(source.Path)
}

// load sets Spec. It chooses all of the job's files.
func (d *Draft) load(ctx context.Context, source Source, o *Options) error {
	env, err := ParseEnv(o.Env)
	if err != nil {
		return err
	}
	document, err := d.read(source)
	if err != nil {
		return err
	}
	options := jobfile.Options{Allow: o.Allow, Root: o.Root}
	if d.line != nil {
		options.Functions = d.line.Functions
	}
	loader, err := d.loadInRoot(ctx, document, options, o)
	if err != nil {
		return err
	}
	defer loader.Close()
	if d.Adviser.Start = loader.Spec().Job.StartFolder; d.line != nil {
		d.line.moveTo(d.Adviser.Start)
	}
	if err := d.chooseOtherFiles(ctx, loader, o); err != nil {
		return err
	}
	if d.Spec, err = loader.Finish(d.others); err != nil {
		return err
	}
	if d.line != nil {
		d.line.complete(d.Spec)
	}
	for _, v := range env {
		d.Spec.Job.Env = manifest.SetVariable(d.Spec.Job.Env, v)
	}
	return cmp.Or(d.checkLimits(), d.provideOwnPath(o))
}

// checkLimits finds the problems that package jobfile cannot know.
func (d *Draft) checkLimits() error {
	m, problems := &d.Spec.Job, manifest.Problems(nil)
	if err := results.Fits(m.Units, m.Combine != nil); err != nil {
		problems = append(problems, manifest.Problem{File: d.name, Field: "units.count", Message: err.Error(), Hint: jobs.HintOf(err)})
	}
	if least := d.Spec.Support[d.Spec.Program].Memory; least > m.Memory {
		problems = append(problems, manifest.Problem{
			File: d.name, Field: "memory", Message: fmt.Sprintf("is %s, and the program begins with %s", program.Bytes(m.Memory), program.Bytes(least)),
			Hint: "let units have more, or link the program with less",
		})
	}
	if len(problems) > 0 {
		return problems
	}
	return nil
}

func (d *Draft) reportNotes(notify func(notice.Notice)) {
	_, mayBeOutputs := d.Missing()
	notify(notice.Unknown.Newf("%s", describeMissing("not sent, which is a risk unless the units write them: ", unaccepted(mayBeOutputs, d.acceptedForResults()))))
	for _, n := range d.Spec.Notices {
		notify(n)
	}
	for _, folder := range d.Spec.Results {
		notify(notice.Infof("the inputs' ** skips %s, which holds results: name that folder if you mean it", folder))
	}
	for _, line := range d.Spec.Info {
		notify(notice.Infof("%s", line))
	}
	if d.line != nil && len(d.line.LabelFolders) > 0 {
		notify(notice.Interpretation.Newf("%s", d.line.labelWarning(d.files)))
	}
	for _, note := range d.Spec.Notes {
		notify(notice.Interpretation.Newf("%s", note))
	}
	for _, name := range slices.Sorted(maps.Keys(d.Spec.Support)) {
		if warning := d.Spec.Support[name].Warning; warning != "" {
			notify(notice.MayDiffer.Newf("%s: %s", name, warning))
		}
	}
}

func (d *Draft) applyDefaults() {
	m := &d.Spec.Job
	m.MaxFailures = cmp.Or(m.MaxFailures, manifest.HoldIfFirstFail)
	d.keepErrorsEnglish()
}

// resolvePackages solves the job's packages, for this machine too if its combine step needs them.
func (d *Draft) resolvePackages(ctx context.Context, o *Options) error {
	m := &d.Spec.Job
	d.packages.Download, d.packages.Notify, d.packages.BackUp = o.downloads(), o.Notify, (&undo.Backups{Notify: o.Notify}).Save
	if err := d.Spec.ResolvePackages(ctx, d.packages); err != nil || m.Combine == nil || !m.Combine.Native {
		return err
	}
	if err := d.CoverPlatforms(ctx, ThisMachine); err != nil {
		return err
	}
	if err := stage.CheckPlatform(m); err != nil {
		o.Notify(notice.Warningf("the combine step cannot run here: %v", err))
	}
	return nil
}
