package ctl

import (
	"cmp"
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/local"
	"idlegrid/coordinator/internal/submitter/offer"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

// jobSource is a job as a command line describes it.
type jobSource struct {
	draft.Source
	allow, env []string
	sendFolder *bool // nil without --send-folder
	// results and joblog are the destinations of the command's output, which are never sent with the folder.
	results deliver.Options
	joblog  string
	// local is set if only this machine's software counts.
	local bool
}

// fileFlags adds the flags of contentFlags, and lets the job.yaml be the command's argument or the value of -f.
func (s *jobSource) fileFlags(cmd *cobra.Command) {
	const name = "file"
	s.contentFlags(cmd)
	cmd.Flags().StringVarP(&s.Path, name, "f", "", "`FILE` in place of the argument; - is standard input, with paths relative to the current folder")
	mustComplete(cmd.MarkFlagFilename(name, "yaml", "yml"))
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		given := cmd.Flags().Changed(name)
		switch {
		case given && len(args) > 0:
			return jobs.Errorf(jobs.Invalid, "%s: one job.yaml, by -f or as argument, not both", cmd.CommandPath())
		case given && s.Path != "":
			return nil
		}
		if err := exactly("job.yaml")(cmd, args); err != nil {
			return err
		}
		s.Path = args[0]
		return nil
	}
}

// contentFlags adds the flags that affect the job's contents.
func (s *jobSource) contentFlags(cmd *cobra.Command) {
	allowFlag(cmd, &s.allow)
	cmd.Flags().StringArrayVar(&s.env, "env", nil, "give the units this variable, as `NAME[=VALUE]`; every PC can read its value; may be repeated")
	cmd.Flags().BoolFunc("send-folder", "also send the folder's other files, except hidden and private ones; =false prevents that",
		func(text string) error {
			send, err := strconv.ParseBool(text)
			if s.sendFolder = &send; err != nil {
				return jobs.Errorf(jobs.Invalid, "expected true or false")
			}
			return nil
		})
}

// allowFlag lets the submitter name folders into which a job's links may lead.
func allowFlag(cmd *cobra.Command, dirs *[]string) {
	cmd.Flags().StringArrayVar(dirs, "allow", nil, "let links in the job's folder lead into `DIR`, such as a network drive; may be repeated")
	mustComplete(cmd.MarkFlagDirname("allow"))
}

// allowArguments returns the flags with which another command can load the same job.
func allowArguments(dirs []string) (flags string) {
	for _, dir := range dirs {
		flags += " --allow " + wording.QuotePath(dir)
	}
	return flags
}

// arguments returns the words with which another command can load the same job.yaml.
func (s *jobSource) arguments() string {
	if s.Path == draft.Stdin {
		return "-f -" + allowArguments(s.allow)
	}
	return wording.QuotePath(s.Path) + allowArguments(s.allow)
}

// loadedJob is a draft, and its build once it is hashed. The manifest is not to be signed: nobody submits it.
type loadedJob struct {
	*draft.Draft
	build   *manifest.Build
	plan    *plan.Plan
	numbers []uint64 // if set, the job is a subset, and these are the numbers of its units in job.yaml
}

// loadJob prepares a job for this machine, and hashes its files.
func loadJob(ctx context.Context, con *Console, login *Login, s jobSource) (*loadedJob, error) {
	job, err := prepare(ctx, con, login, s, draft.RunHere)
	if err != nil {
		return nil, err
	}
	return job, draft.Interruptibly(ctx, job.hash)
}

// prepare returns a job's draft. It asks about the folder's other files only if the purpose is a submission.
func prepare(ctx context.Context, con *Console, login *Login, s jobSource, purpose draft.Purpose) (*loadedJob, error) {
	s.Stdin = con.stdin
	o := draft.Options{Purpose: purpose, Notify: con.notify, Allow: s.allow, Env: s.env, CountPrograms: countOnGrid(ctx, login)}
	if s.local {
		o.CountPrograms = countHere
	}
	o.Folder = draft.FolderOptions{Send: s.sendFolder, Answers: login.folderAnswers(), TableSource: s.results.From}
	o.Folder.OwnFiles = func(m *manifest.Manifest) []fs.FileInfo { return ownFiles(con, s, m) }
	if purpose == draft.Submit {
		if user := con.openKeyboard(); user != nil {
			defer user.Close()
			o.Folder.Terminal = offer.NewTerminal(user, con.stderr)
		}
	}
	o.OnEntries = func(d *draft.Draft) {
		if purpose == draft.Check {
			con.enableDetails()
		}
		if purpose != draft.Save {
			d.NoteMissing()
		}
	}
	d, err := draft.Prepare(ctx, s.Source, o)
	if err != nil {
		return nil, err
	}
	return &loadedJob{Draft: d}, nil
}

// ownFiles is draft.FolderOptions.OwnFiles. It includes the files to which the standard streams are redirected.
func ownFiles(con *Console, s jobSource, m *manifest.Manifest) []fs.FileInfo {
	own := draft.Existing(s.results.Table, s.joblog, cmp.Or(s.results.Dir, deliver.DefaultDir(m)))
	streams := []io.Writer{con.stdout, con.stderr}
	if in, isFile := con.stdin.(*os.File); isFile && s.Path == draft.Stdin {
		streams = append(streams, in)
	}
	for _, stream := range streams {
		if info := regularFileOf(stream); info != nil {
			own = append(own, info)
		}
	}
	return own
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
