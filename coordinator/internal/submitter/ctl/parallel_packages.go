package ctl

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"idlegrid/coordinator/internal/submitter/jobfile"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/jobs"
	"idlegrid/jobs/environment"
)

const listPackagesHint = "list the packages in requirements.txt, or with -p"

// addActivePackages gives a one-line job that lists no packages those of the user's active Python environment. Their files go into dir.
// A failure is only a warning, because the PCs' own Python may have all that the script needs.
func (a *app) addActivePackages(ctx context.Context, dir string, o parallelOptions) error {
	job := a.oneLine.Job
	if job.Python == "" {
		return nil
	}
	active := pythonenv.Active(job.Python)
	if active == nil || environment.Platform() == "linux-aarch64" { // Packages would keep the job off machines like this one.
		return nil
	}
	var file *jobfile.File
	if err := jobfile.Interruptibly(ctx, func() (err error) {
		file, err = jobfile.Read(bytes.NewReader(job.YAML), stdinPath, a.allow...)
		return err
	}); err != nil && o.save == "" {
		return err
	} else if err != nil { // Such a job is saved, so that the user can correct it.
		a.warn("the saved job lacks the packages of " + active.Dir)
		return context.Cause(ctx)
	}
	choice, err := active.Choose(ctx, job.PythonSources(file.Spec), pythonenv.Options{
		Platform: file.Spec.Job.Platforms[0], Download: o.save == "" && !o.dryRun, Notify: a.notifyPreparing,
	})
	if ctx.Err() != nil || choice == nil && err == nil {
		return context.Cause(ctx)
	}
	job.DropPythonWarning()
	if err == nil {
		err = a.usePackages(choice, dir, o)
	}
	switch {
	case err == nil:
		a.sayRoutine("the packages come from %s: %s", active.Dir, choice)
	case jobs.KindOf(err) == jobs.Exists:
		return err
	default:
		reason := strings.Join(strings.Fields(err.Error()), " ")
		a.warn(fmt.Sprintf("the PCs run their own %s, because the packages of %s cannot be sent: %s", job.Python, active.Dir, reason))
		a.hint(cmp.Or(jobs.HintOf(err), listPackagesHint))
	}
	return nil
}

func (a *app) usePackages(choice *pythonenv.Choice, dir string, o parallelOptions) error {
	if _, err := os.Lstat(dir); err == nil && choice.HasFiles() && !o.replace {
		return existsError(dir)
	}
	if o.save != "" && len(choice.Wheels) > 0 {
		a.warn("the saved job runs the copies of your packages in " + dir + ", so save it again after you change one")
	}
	return a.oneLine.UsePackages(choice, dir)
}
