package submit

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/delivery"
	"idlegrid/coordinator/internal/submitter/ctl/load"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/ctl/resume"
	"idlegrid/coordinator/internal/submitter/ctl/runlocal"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/parallel"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/quantity"
)

// groupFlag is not --group, which in GNU parallel takes no value and keeps each job's output together.
const groupFlag = "in-group"

type parallelOptions struct {
	job     parallel.Options
	source  load.Source
	export  deliver.Exports
	replace bool
	save    string

	// GNU parallel's options that do not change the job.
	pipe, dryRun, printCommands bool
}

// NewParallelCommand returns gridctl parallel.
func NewParallelCommand(con *console.Console, login *logins.Login, commandLine []string) *cobra.Command {
	var o parallelOptions
	cmd := &cobra.Command{
		Use:   "parallel [FLAGS] COMMAND ::: VALUE...",
		Short: "Run a command for each value, as GNU parallel does",
		Long: "parallel runs a command once for each value, or for each combination if there are several :::. :::+ pairs\n" +
			"values with those before it, and :::: reads them from files. Without any, they are the lines of standard input.\n\n" +
			"{} is the value, {.} lacks its extension, {/} is its file name, {//} its folder, and {/.} its file name without\n" +
			"the extension. {1} and {2/.} choose a source or column, and {#} counts from 1. In PowerShell, put each word\n" +
			"with braces in quotes.\n\n" +
			"Arguments that are files or folders are sent, and --dry-run lists them. --send-folder also sends the other files\n" +
			"of the current folder. Without --in-group, all machines of the grid can read them. At the end the output is printed\n" +
			"in order, and new files appear below the current folder.\n" +
			"If the command is interrupted, the job keeps running, and gridctl resume finishes the command.\n\n" +
			"Units are independent of each other. GNU parallel's -j, -k, --eta and similar options have no effect.",
		Example: "  gridctl parallel -p python=3.12,pandas python fit.py \"{}\" ::: data/*.csv\n" +
			"  ls *.log | gridctl parallel --local 'sort {} > {.}.sorted'\n" +
			"  gridctl parallel --pipepart -a big.csv --header : --block 50M python count.py",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkGroupFlag(cmd, args, o.job.Group); err != nil {
				return err
			}
			return runParallel(cmd.Context(), con, login, commandLine, args, o)
		},
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return nil, cobra.ShellCompDirectiveDefault
		},
		DisableFlagsInUseLine: true,
	}
	f := cmd.Flags()
	f.SetInterspersed(false) // Later flags are the command's.
	f.StringArrayVarP(&o.job.Packages, "packages", "p", nil, "conda packages, as a `LIST` with commas (default: the command's software, in your versions)")
	f.StringVar(&o.job.Environment, "environment", "", "`FILE` that lists the packages (default for Python: the project's, or else the active environment)")
	f.StringArrayVar(&o.job.Inputs, "input", nil, "also send this file, folder or `GLOB`; may be repeated")
	f.StringVar(&o.job.Memory, "memory", "", "memory limit of each unit, a `SIZE` such as 2GiB (default: 1GiB, and more if needed)")
	f.UintVar(&o.job.Cores, "cores", 0, "`NUMBER` of cores for each unit (default 1)")
	f.DurationVar(&o.job.Timeout, "unit-timeout", 0, "time limit of each unit, such as 3h (default: the grid's maximum)")
	f.Func("keep", "`LIFETIME` of the job and its results, such as 2d (default 21d, or the grid's maximum if less)", o.setKeep)
	f.StringSliceVar(&o.job.SuccessCodes, "success-codes", nil, "exit `CODES` that count as success, such as 0,1 for grep (default 0)")
	f.BoolVar(&o.job.Reuse, "reuse", false, "run only the units whose command or files have changed since an earlier run")
	f.StringVar(&o.job.Name, "name", "", "`NAME` of the job (default parallel)")
	f.StringVar(&o.job.Group, groupFlag, "", "run only on the machines of this `GROUP`, and encrypt the job for them")
	f.BoolVar(&o.source.Local, "local", false, "run on this machine, without a grid")
	f.BoolVar(&o.replace, "replace", false, "overwrite existing files")
	f.StringVar(&o.save, "save", "", "write the job to `FILE` instead of running it")
	delivery.TableFlags(cmd, &o.export)
	o.source.AddContentFlags(cmd)
	o.gnuFlags(cmd)
	return cmd
}

// setKeep checks the syntax at once, because GNU parallel reads --keep as --keep-order, and the value would then be the command.
func (o *parallelOptions) setKeep(text string) error {
	if _, err := quantity.ParseDuration(text); err != nil {
		return errors.New("expected a lifetime such as 12h or 2d; GNU parallel's option is --keep-order")
	}
	o.job.Keep = text
	return nil
}

// checkGroupFlag refuses the mistakes that would send a confidential job unencrypted: an empty shell variable as the group, and the
// flag after the command, where it would be an argument or a value.
func checkGroupFlag(cmd *cobra.Command, args []string, group string) error {
	if cmd.Flags().Changed(groupFlag) {
		return manifest.CheckGroupName(group)
	}
	isValue := false
	for _, arg := range args {
		isValue = isValue || strings.HasPrefix(arg, ":::")
		if name, _, _ := strings.Cut(arg, "="); name == "--"+groupFlag || name == "--group" && isValue {
			return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--%s must come before the command; nothing was submitted", groupFlag),
				"gridctl parallel --%s GROUP COMMAND ::: VALUE...", groupFlag)
		}
	}
	return nil
}

func runParallel(ctx context.Context, con *console.Console, login *logins.Login, commandLine, args []string, o parallelOptions) (err error) {
	if in, isFile := con.Stdin.(*os.File); len(args)+len(o.job.ArgFiles) == 0 && isFile && console.IsTerminal(in) {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "gridctl parallel: expected a command and values"), "gridctl parallel --help has examples")
	}
	if err := o.checkSave(); err != nil {
		return err
	}
	o.export.From = filepath.ToSlash(o.export.From)
	dir := folders.TemporaryResultsPrefix + strings.ToLower(rand.Text()[:6])
	inputDir, packagesDir := dir+"-input", ".gridctl-"+dir+"-packages" // The job's globs skip the latter without a warning.
	if o.pipe && !o.job.PipePart {
		o.job.PipedFile = inputDir + "/stdin"
		defer func() { err = errors.Join(err, os.RemoveAll(inputDir)) }()
	}
	piped := sha256.New()
	translated, typed, err := translate(ctx, con, args, o, piped)
	if err != nil {
		return err
	}
	if !slices.Equal(typed, args) { // A command that differs only in its quotes must not resume this job.
		commandLine = slices.Concat(commandLine[:len(commandLine)-len(args)], typed)
	}
	translated.Definition.SendFolder = o.source.SendFolder
	o.source.Line, o.source.Env, o.source.Results.Exports = &translated.Line, nil, o.export // The definition has the variables.
	output := &delivery.Replay{Parallel: pending.Parallel{Units: translated.Commands(), PrintCommands: o.printCommands}}
	var command resume.Invocation
	if !o.source.Local && !o.dryRun && o.save == "" {
		command = resume.NewInvocation(commandLine, fmt.Sprintf("%q %x", output.Units.Columns, piped.Sum(nil)))
		command.Temporary, command.Parallel = []string{inputDir, packagesDir}, &output.Parallel
		if resumed, err := resume.Offer(ctx, con, login, command, 0); resumed || err != nil {
			return err
		}
	}
	for _, note := range translated.Notes {
		con.Infof("%s", note)
	}
	translated.PackagesDir, translated.ReplacePackages = filepath.Clean(strings.TrimSuffix(o.save, filepath.Ext(o.save))+"-packages"), o.replace
	translated.Backups = &undo.Backups{Notify: con.Notify}
	if o.save == "" {
		translated.PackagesDir = packagesDir
		defer func() { err = errors.Join(err, os.RemoveAll(translated.PackagesDir)) }()
	}
	for _, warning := range translated.Warnings {
		con.Notef(notice.Interpretation, "%s", warning)
	}
	if o.save != "" {
		return saveJob(ctx, con, login, o)
	} else if o.dryRun {
		return printCommands(ctx, con, login, o.source, output.Units)
	}
	wanted := delivery.Options{Options: deliver.Options{Dir: dir, Wait: true, Seal: deliver.SealSoon, Replace: o.replace, Exports: o.export}}
	wanted.Collect, wanted.Temporary, wanted.Replay, wanted.Allow = ".", true, output, o.source.Allow
	return runOneLine(ctx, con, login, command, submitOptions{source: o.source, results: wanted})
}

// runOneLine runs a translated job on this machine or on the grid.
func runOneLine(ctx context.Context, con *console.Console, login *logins.Login, command resume.Invocation, o submitOptions) error {
	if err := o.results.Replay.StartLog(o.source.Joblog, o.results.Replace); err != nil {
		return err
	}
	if o.source.Local {
		err := runlocal.Run(ctx, con, login, runlocal.Options{Source: o.source, Cores: runtime.NumCPU(), Results: o.results})
		return delivery.End(con, login, nil, &o.results, err)
	}
	return runSubmit(ctx, con, login, command, o)
}

// translate reads the values or the piped input, and returns the job and its arguments as they were typed. piped gets a copy of
// the input of --pipe.
func translate(ctx context.Context, con *console.Console, args []string, o parallelOptions, piped io.Writer) (_ *parallel.Job, typed []string, _ error) {
	caller, err := parallel.CurrentCaller()
	if err != nil {
		return nil, nil, err
	}
	o.job.Caller, o.job.Result, o.job.Env = caller, o.export.From, o.source.Env
	typed, err = o.job.RestoreQuotes(args)
	if err != nil {
		return nil, nil, err
	}
	var translated *parallel.Job
	if err := await.Call(ctx, func() (err error) {
		if translated, err = parallel.Translate(typed, con.Stdin, o.job); err != nil || o.job.PipedFile == "" {
			return err
		}
		return savePipedInput(o.job.PipedFile, io.TeeReader(con.Stdin, piped))
	}); err != nil {
		return nil, nil, err
	}
	return translated, typed, nil
}

// savePipedInput copies standard input into a new folder. A job reads its files several times.
func savePipedInput(path string, stdin io.Reader) error {
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("save the input of --pipe: %w", err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	var size int64
	if err == nil {
		size, err = io.Copy(f, stdin)
		err = errors.Join(err, f.Close())
	}
	switch {
	case err != nil:
		return fmt.Errorf("save the input of --pipe: %w", err)
	case size == 0:
		return jobs.Errorf(jobs.Invalid, "--pipe: standard input is empty, so there is nothing to run")
	}
	return nil
}

// printCommands is --dry-run. It checks the job, and lists all files that its units would get or lack.
func printCommands(ctx context.Context, con *console.Console, login *logins.Login, source load.Source, units parallel.Units) error {
	loaded, err := load.Prepare(ctx, con, login, source, draft.Check)
	if err != nil {
		return err
	}
	load.ListFiles(con, loaded)
	out := bufio.NewWriter(con.Wrap(con.Stdout))
	for unit := range loaded.Spec.Job.Units {
		if _, err := fmt.Fprintln(out, units.Tag(unit)+units.Command(unit)); err != nil {
			return err
		}
	}
	return out.Flush()
}

// checkSave refuses --save before any of the job's files is written.
func (o *parallelOptions) checkSave() error {
	switch _, err := os.Lstat(o.save); {
	case o.save == "":
	case o.pipe && !o.job.PipePart:
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--save cannot keep the input of --pipe"), "write it to a file, and pass --pipepart -a FILE")
	case filepath.Dir(o.save) != ".":
		return jobs.Errorf(jobs.Invalid, "--save %s: expected a name in the current folder, because the job's paths are relative to it", o.save)
	case err == nil && !o.replace:
		return jobs.WithHint(jobs.Errorf(jobs.Exists, "%s exists", o.save), "--replace overwrites it")
	}
	return nil
}

// saveJob also saves a job that has mistakes, so that the user can correct them.
func saveJob(ctx context.Context, con *console.Console, login *logins.Login, o parallelOptions) error {
	loaded, err := load.Prepare(ctx, con, login, o.source, draft.Save)
	problems, hasProblems := errors.AsType[manifest.Problems](err)
	if err != nil && !hasProblems {
		return err
	}
	contents := o.source.Line.Listed()
	if !hasProblems {
		contents = loaded.Contents(nil)
	}
	if err := draft.RefuseToSave(contents, o.source.Accepted); err != nil {
		return err
	}
	yaml, err := o.source.Line.Definition.YAML()
	if err != nil {
		return err
	}
	if err := o.source.Line.Backups.WriteFile(o.save, yaml); err != nil {
		return fmt.Errorf("write %s: %w", o.save, err)
	}
	o.export.Collect = "."
	flags := cmdline.AllowArguments(o.source.Allow) + o.source.Accepted.Arguments() + delivery.ExportArguments(o.export)
	if !hasProblems && loaded.Spec.Job.StartFolder != "" {
		flags += draft.RootArgument(loaded.Spec.Dir)
	}
	con.Infof("wrote %s, which you can run with: gridctl submit %[1]s --wait%s", wording.QuotePath(o.save), flags)
	if hasProblems {
		con.Warn("the saved job cannot run yet, and may lack packages: " + problems.Error())
	} else {
		loaded.WarnOfFiles(contents.Files, con.Notify)
	}
	return nil
}
