package draft

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/projectenv"
	"idlegrid/coordinator/internal/submitter/standin"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// activateEnvironment makes the environment that a line runs in the active one of this process. Only gridctl parallel has lines. A
// missing activation is only a risk, because a script may test for its environment.
func (d *Draft) activateEnvironment(ctx context.Context, o *Options) error {
	all, chosen, missing := d.Spec.Followed.Environments, "", error(nil)
	hasRun := slices.ContainsFunc(all, func(e calls.Environment) bool { return e.IsRun })
	for _, e := range slices.DeleteFunc(slices.Clone(all), func(e calls.Environment) bool { return e.IsRun != hasRun }) {
		dir, err := filepath.Abs(filepath.Join(d.Spec.Dir, e.Dir))
		if e.Dir == "" {
			dir, err = filepath.Abs(".")
		}
		if err != nil {
			return err
		}
		switch prefix, err := projectenv.Find(ctx, e, dir); {
		case err != nil && hasRun:
			return err
		case err != nil && e.IsGuarded && errors.Is(err, projectenv.ErrMissing): // A direct run skips it too.
			d.Spec.Followed.Environments = slices.DeleteFunc(d.Spec.Followed.Environments, func(other calls.Environment) bool { return other == e })
		case err != nil:
			missing = err
		case chosen != "" && prefix != chosen:
			return jobs.WithHint(fmt.Errorf("the job uses both %s and %s, but it can have only one environment", chosen, prefix),
				"split the job, or list the packages with -p or --environment")
		default:
			chosen = prefix
		}
	}
	if chosen != "" {
		return projectenv.Activate(chosen)
	} else if missing != nil {
		o.Notify(notice.OtherProgram.About("python").Newf("%v", missing).WithHint(jobs.HintOf(missing)))
	}
	return nil
}

// pinPython gives a file of requirements the user's version of Python. A job.yaml ignores the active environment, on which its lock
// file must not depend.
func (d *Draft) pinPython() error {
	if d.Spec.EnvironmentFile == "" {
		return nil
	}
	installed, dir := "", d.Spec.StartDir()
	if d.line != nil {
		installed, dir = projectenv.Active("python3"), "."
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	version, err := projectenv.PythonVersion(installed, dir)
	if added := d.Spec.PinPython(version); d.line != nil {
		d.line.Definition.Packages.Specs = append(d.line.Definition.Packages.Specs, added...)
	}
	return err
}

// checkEnvironmentIsSent reports a job that asks for an environment, but has no packages. Its units would also lack the stand-ins.
// It also reports the environment modules of a cluster, which no PC has.
func (d *Draft) checkEnvironmentIsSent(o *Options) {
	request, _ := d.Spec.Packages()
	remedy := "write environment: " + jobfile.ActiveEnvironment + " or list packages in job.yaml"
	if d.line != nil {
		remedy = "list them with -p or --environment"
	}
	if d.Spec.Followed.LoadsModules {
		o.Notify(notice.OtherProgram.About("module").Newf("the job calls module, which the PCs lack").
			WithHint("remove that line; the job's packages take the place of a cluster's modules"))
	}
	switch list := d.Spec.Followed; {
	case len(request.Platforms) > 0:
	case d.Spec.EnvironmentFile == jobfile.ActiveEnvironment:
		o.Notify(notice.OtherProgram.About("python").Newf("no active environment has the job's programs").WithHint("activate one, or start gridctl with uv run or pixi run"))
	case len(list.Environments) > 0 || slices.Contains(list.StandIns, standin.Tools):
		o.Notify(notice.OtherProgram.About("python").Newf("the job uses uv, pixi, conda or a venv, but has no packages").WithHint(remedy))
	}
}
