package load

import (
	"cmp"
	"context"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/preflight"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/local"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/tools"
	"idlegrid/jobs/upload"
)

// Source is a job as a command line describes it.
type Source struct {
	draft.Source
	Allow, Env []string
	Root       string
	Accepted   risk.Accepted
	SendFolder *bool // nil without --send-folder
	// Results and Joblog are the destinations of the command's output, which are never sent with the folder.
	Results deliver.Options
	Joblog  string
	// Local is set if only this machine's software counts.
	Local bool
}

// AddFileFlags adds the flags of AddContentFlags, and lets the job.yaml be the command's argument or the value of -f.
func (s *Source) AddFileFlags(cmd *cobra.Command) {
	const name = "file"
	s.AddContentFlags(cmd)
	cmd.Flags().StringVarP(&s.Path, name, "f", "", "`FILE` in place of the argument; - is standard input, with paths relative to the current folder")
	cmdline.Must(cmd.MarkFlagFilename(name, "yaml", "yml"))
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		given := cmd.Flags().Changed(name)
		switch {
		case given && len(args) > 0:
			return jobs.Errorf(jobs.Invalid, "%s: one job.yaml, by -f or as argument, not both", cmd.CommandPath())
		case given && s.Path != "":
			return nil
		}
		if err := cmdline.Exactly("job.yaml")(cmd, args); err != nil {
			return err
		}
		s.Path = args[0]
		return nil
	}
}

// AddContentFlags adds the flags that affect the job's contents.
func (s *Source) AddContentFlags(cmd *cobra.Command) {
	cmdline.AllowFlag(cmd, &s.Allow)
	cmd.Flags().StringVar(&s.Root, "root", "", "use this higher `FOLDER` as the job's folder, so that units can reach paths such as ../data")
	cmdline.Must(cmd.MarkFlagDirname("root"))
	cmd.Flags().StringArrayVar(&s.Env, "env", nil, "give the units this variable, as `NAME[=VALUE]`; every PC can read its value; may be repeated")
	cmd.Flags().StringArrayVar(&s.Accepted.Names, risk.Flag, nil, "go on despite the risk with this `NAME`, such as missing:.env, or a file that looks private; may be repeated")
	cmd.Flags().BoolFunc("send-folder", "also send the folder's other files, except hidden and private ones; =false runs without them",
		func(text string) error {
			send, err := strconv.ParseBool(text)
			if s.SendFolder = &send; err != nil {
				return jobs.Errorf(jobs.Invalid, "expected true or false")
			}
			return nil
		})
}

// Arguments returns the words with which another command can load the same job.yaml.
func (s *Source) Arguments() string {
	flags := cmdline.AllowArguments(s.Allow)
	if s.Root != "" {
		flags += " --root " + wording.QuotePath(s.Root)
	}
	if s.Path == draft.Stdin {
		return "-f -" + flags
	}
	return wording.QuotePath(s.Path) + flags
}

// Built is a draft whose files are hashed. Its manifest is never signed or submitted.
type Built struct {
	*draft.Draft
	Build   *upload.Build
	Plan    *plan.Plan
	numbers []uint64 // if set, the job is a subset, and these are the numbers of its units in job.yaml
}

// Build is Prepare for a job that stays on this machine. It also hashes the job's files.
func Build(ctx context.Context, con *console.Console, login *logins.Login, s Source, purpose draft.Purpose) (*Built, error) {
	d, err := Prepare(ctx, con, login, s, purpose)
	if err != nil {
		return nil, err
	}
	job := &Built{Draft: d}
	return job, await.Call(ctx, func() (err error) {
		job.Build, job.Plan, err = local.Build(d.Spec)
		return err
	})
}

// Prepare returns a job's draft. It asks about the folder's other files only if the job is to run.
func Prepare(ctx context.Context, con *console.Console, login *logins.Login, s Source, purpose draft.Purpose) (*draft.Draft, error) {
	s.Stdin = con.Stdin
	o := draft.Options{Purpose: purpose, Notify: con.Notify, Allow: s.Allow, Root: s.Root, Accepted: s.Accepted, Env: s.Env, CountPrograms: countOnGrid(ctx, login)}
	if s.Local {
		o.CountPrograms = countHere
	}
	o.Folder = draft.FolderOptions{Send: s.SendFolder, Answers: login.Answers(), TableSource: s.Results.From}
	o.Folder.OwnFiles = func(m *manifest.Manifest) []fs.FileInfo { return ownFiles(con, s, m) }
	if purpose == draft.Submit || purpose == draft.RunHere {
		if user := con.OpenKeyboard(); user != nil {
			defer user.Close()
			o.Folder.Terminal = offer.NewTerminal(user, con.Stderr)
		}
	}
	if purpose == draft.Check {
		o.OnFiles = con.EnableDetails
	}
	o.Ask = func(question string) (bool, error) { return con.AskDespitePipe(ctx, console.Clean(question), false) }
	return draft.Prepare(ctx, s.Source, o)
}

// ownFiles is draft.FolderOptions.OwnFiles. It includes the files to which the standard streams are redirected.
func ownFiles(con *console.Console, s Source, m *manifest.Manifest) []fs.FileInfo {
	own := draft.Existing(s.Results.Table, s.Joblog, cmp.Or(s.Results.Dir, deliver.DefaultDir(m)))
	streams := []io.Writer{con.Stdout, con.Stderr}
	if in, isFile := con.Stdin.(*os.File); isFile && s.Path == draft.Stdin {
		streams = append(streams, in)
	}
	for _, stream := range streams {
		if info := console.RegularFileOf(stream); info != nil {
			own = append(own, info)
		}
	}
	return own
}

// countOnGrid returns a draft.Options.CountPrograms, which connects only if it is called.
func countOnGrid(ctx context.Context, login *logins.Login) func(string, []string) (map[string]tools.Count, error) {
	return func(group string, programs []string) (counts map[string]tools.Count, err error) {
		err = login.WithConn(ctx, func(g *connection.Conn) (err error) {
			counts, err = preflight.CountPrograms(ctx, g, group, programs)
			return err
		})
		return counts, err
	}
}

// countHere treats this machine as the only PC.
func countHere(_ string, programs []string) (map[string]tools.Count, error) {
	counts, installed := map[string]tools.Count{}, tools.Installed()
	for _, name := range programs {
		if counts[name] = (tools.Count{Lack: 1}); slices.Contains(installed, name) {
			counts[name] = tools.Count{Have: 1}
		}
	}
	return counts, nil
}

// FreshFlag adds --fresh.
func FreshFlag(cmd *cobra.Command, fresh *bool) {
	cmd.Flags().BoolVar(fresh, "fresh", false, "for a job with reuse: run all units, and replace their saved results")
}

// SelectUnits is job.Select with its messages.
func SelectUnits(ctx context.Context, con *console.Console, g *gridclient.Client, d *draft.Draft, build *upload.Build, o job.SelectOptions) (*job.Selection, error) {
	o.Notify, o.Project = con.Notify, job.ProjectOf(d, build)
	selection, err := job.Select(ctx, g, build, o)
	if selection != nil && !o.Fresh {
		con.Infof("reusing the results of %d of %s", selection.Reused(), program.Count(selection.Units(), "unit"))
		if selection.Changes != "" {
			con.Infof("changed since the last run: %s", selection.Changes)
		}
	}
	return selection, err
}
