package ctl

import (
	"context"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/keyboard"
	"idlegrid/coordinator/internal/submitter/local"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

// stdinPath is the job.yaml that comes on standard input.
const stdinPath = draft.Stdin

// fileFlag lets the job.yaml of a verb be its argument, or what -f names.
func fileFlag(cmd *cobra.Command, path *string) {
	const name = "file"
	cmd.Flags().StringVarP(path, name, "f", "", "`FILE` in place of the argument; - is standard input, with paths relative to the current folder")
	mustComplete(cmd.MarkFlagFilename(name, "yaml", "yml"))
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		given := cmd.Flags().Changed(name)
		switch {
		case given && len(args) > 0:
			return jobs.Errorf(jobs.Invalid, "%s: one job.yaml, by -f or as argument, not both", cmd.CommandPath())
		case given && *path != "":
			return nil
		}
		if err := exactly("job.yaml")(cmd, args); err != nil {
			return err
		}
		*path = args[0]
		return nil
	}
}

// allowFlag lets the submitter name folders into which a job's links may lead.
func (a *app) allowFlag(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&a.allow, "allow", nil, "let links in the job's folder lead into `DIR`, such as a network drive; may be repeated")
	mustComplete(cmd.MarkFlagDirname("allow"))
}

// envFlag lets the submitter give the units variables.
func (a *app) envFlag(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&a.env, "env", nil, "give the units this variable, as `NAME[=VALUE]`; every PC can read its value; may be repeated")
}

// allowArguments returns the flags with which another command can load the same job.
func allowArguments(dirs []string) (flags string) {
	for _, dir := range dirs {
		flags += " --allow " + argument(dir)
	}
	return flags
}

// fileArgument returns how a command line names the job.yaml.
func fileArgument(path string) string {
	if path == stdinPath {
		return "-f -"
	}
	return argument(path)
}

// argument quotes a path for a suggested command. It prefers double quotes, which every shell understands.
func argument(path string) string {
	if strings.ContainsAny(path, "$`\"!") { // A Unix shell interprets these even within double quotes.
		return program.QuoteArgument(path)
	}
	if strings.ContainsAny(path, " \t&;()'*?[{<>|#") {
		return `"` + path + `"`
	}
	return path
}

// loadedJob is a draft, and its build once it is hashed. The manifest is not to be signed: nobody submits it.
type loadedJob struct {
	*draft.Draft
	build   *manifest.Build
	plan    *plan.Plan
	numbers []uint64 // if set, the job is a subset, and these are the numbers of its units in job.yaml
}

// loadJob prepares a job for this machine, and hashes its files.
func (a *app) loadJob(ctx context.Context, path string) (*loadedJob, error) {
	job, err := a.prepare(ctx, path, draft.RunHere)
	if err != nil {
		return nil, err
	}
	return job, draft.Interruptibly(ctx, job.hash)
}

// prepare returns the draft of the one-line job, or else of the job.yaml at path.
func (a *app) prepare(ctx context.Context, path string, purpose draft.Purpose) (*loadedJob, error) {
	source := draft.Source{Path: path, Stdin: a.stdin}
	o := draft.Options{Purpose: purpose, Notify: a.notify, Allow: a.allow, Env: a.env, CountPrograms: a.countOnGrid(ctx)}
	var user *keyboard.Keyboard
	if purpose == draft.Submit {
		if user = a.openKeyboard(); user != nil {
			defer user.Close()
		}
	}
	o.Folder = a.folderOptions(user, path == stdinPath && a.oneLine == nil)
	if a.oneLine != nil {
		if source.Line = &a.oneLine.Line; a.oneLine.local {
			o.CountPrograms = countHere
		}
	}
	o.OnEntries = func(d *draft.Draft) {
		if purpose == draft.Check {
			a.enableDetails()
		}
		if purpose != draft.Save {
			a.noteMissing(d)
		}
	}
	d, err := draft.Prepare(ctx, source, o)
	if err != nil {
		return nil, err
	}
	return &loadedJob{Draft: d}, nil
}

// hash reads the job's files and builds its manifest and plan.
func (j *loadedJob) hash() (err error) {
	j.build, j.plan, err = local.Build(j.Spec)
	return err
}

// localJob is a job that is run on this machine alone.
type localJob struct {
	*loadedJob
	*local.Job
	manifest *manifest.Manifest
}

func newLocalJob(ctx context.Context, job *loadedJob) (*localJob, error) {
	staged, err := local.Stage(ctx, job.build, job.plan)
	if err != nil {
		return nil, err
	}
	return &localJob{loadedJob: job, Job: staged, manifest: job.build.Manifest}, nil
}

// preparation describes the work before the first unit.
func (j *localJob) preparation() string {
	if j.manifest.IsNative() {
		return "preparing the environment"
	}
	return "compiling " + filepath.Base(j.Staged.Program.Path)
}
