package ctl

import (
	"bytes"
	"context"
	"os"
	"slices"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/jobfile"
	"idlegrid/coordinator/internal/submitter/software"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/tools"
)

// programCounter is the type of software.Options.Count.
type programCounter = func(programs []string) (map[string]tools.Count, error)

func countOnGrid(ctx context.Context, g *gridclient.Client, spec *manifest.Spec) programCounter {
	return func(programs []string) (map[string]tools.Count, error) {
		var group string
		if spec.Job.Group != nil {
			group = spec.Job.Group.Name
		}
		return g.CountPrograms(ctx, group, programs)
	}
}

// countHere treats this machine as the only PC.
func countHere(programs []string) (map[string]tools.Count, error) {
	counts, installed := map[string]tools.Count{}, tools.Installed()
	for _, name := range programs {
		if counts[name] = (tools.Count{Lack: 1}); slices.Contains(installed, name) {
			counts[name] = tools.Count{Have: 1}
		}
	}
	return counts, nil
}

func (a *app) softwareOptions(count programCounter) software.Options {
	o := software.Options{Notify: a.notify, Count: count}
	if a.oneLine != nil {
		o.IsOneLine, o.Arguments, o.ProjectFile = true, a.oneLine.Arguments(), a.oneLine.ProjectFile
	}
	return o
}

// reviewSoftware names a job's versions and the packages that it should list, unless addSoftware has done so. count may be nil.
func (a *app) reviewSoftware(ctx context.Context, job *loadedJob, count programCounter) error {
	if a.oneLine != nil && a.oneLine.typed != nil {
		return nil
	}
	return software.Review(ctx, job.spec, a.softwareOptions(count))
}

// softwareRemedy returns the packages to add to a job whose units have missed a program or some R packages, or "". job may be nil.
func (a *app) softwareRemedy(ctx context.Context, job *loadedJob, rPackages []string) string {
	if job == nil {
		return ""
	}
	o, spec := a.softwareOptions(nil), job.spec
	if a.oneLine != nil && a.oneLine.typed != nil { // -p replaces the added packages, so it must repeat them.
		spec = a.oneLine.typed
	}
	return software.Remedy(ctx, spec, rPackages, o)
}

// addSoftware gives a one-line job the user's software, unless its flags list packages. The files of the packages go into dir.
func (a *app) addSoftware(ctx context.Context, dir string, o parallelOptions) error {
	if !slices.ContainsFunc(a.oneLine.Programs, software.Concerns) {
		return nil
	}
	spec, err := a.loadAsTyped(ctx)
	if err != nil && o.save != "" && ctx.Err() == nil { // Such a job is saved, so that the user can correct it.
		a.warn("the saved job may lack packages: " + err.Error())
		return nil
	} else if err != nil {
		return err
	}
	options := a.softwareOptions(func(programs []string) (counts map[string]tools.Count, err error) {
		if o.local {
			return countHere(programs)
		}
		err = a.withGrid(ctx, func(g *gridclient.Client) (err error) {
			counts, err = countOnGrid(ctx, g, spec)(programs)
			return err
		})
		return counts, err
	})
	options.WillRun = o.save == "" && !o.dryRun
	choice, err := software.Choose(ctx, spec, options)
	if err != nil {
		return err
	}
	if _, err := os.Lstat(dir); err == nil && choice.Python.HasFiles() && !o.replace {
		return existsError(dir)
	}
	if o.save != "" && len(choice.Python.Wheels) > 0 {
		a.warn("the saved job runs the copies of your packages in " + dir + ", so save it again after you change one")
	}
	a.oneLine.typed = spec
	return a.oneLine.UsePackages(choice, dir)
}

// loadAsTyped loads the one-line job before any software is added, and solves the packages of its project.
func (a *app) loadAsTyped(ctx context.Context) (*manifest.Spec, error) {
	var file *jobfile.File
	if err := jobfile.Interruptibly(ctx, func() (err error) {
		file, err = jobfile.Read(bytes.NewReader(a.oneLine.YAML), stdinPath, a.allow...)
		return err
	}); err != nil {
		return nil, err
	}
	return file.Spec, file.Spec.ResolvePackages(ctx, environment.Options{Notify: software.OnlyProgress(a.notify)})
}
