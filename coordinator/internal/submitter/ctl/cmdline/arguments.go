package cmdline

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
)

// Exactly is cobra.ExactArgs with a hint. usage names the arguments, such as "job.yaml".
func Exactly(usage string) cobra.PositionalArgs {
	want := len(strings.Fields(usage))
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == want {
			return nil
		}
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s: expected %s, got %d",
			cmd.CommandPath(), program.Count(want, "argument"), len(args)), "%s %s", cmd.CommandPath(), usage)
	}
}

// AtMostOneJob refuses more than one argument.
func AtMostOneJob(cmd *cobra.Command, args []string) error {
	if len(args) <= 1 {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s takes one job, not %d", cmd.CommandPath(), len(args)), "%s --help has an example", cmd.CommandPath())
}

// NoArguments refuses arguments.
func NoArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s takes no argument, got %q", cmd.CommandPath(), console.Clip(args[0])),
		"%s --help has an example", cmd.CommandPath())
}

// SomeJobs requires at least one job.
func SomeJobs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s: expected at least one job", cmd.CommandPath()), "%s JOB...", cmd.CommandPath())
}

// KnownCommand refuses a first argument that names no subcommand.
func KnownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	err := jobs.Errorf(jobs.Invalid, "unknown command %q", console.Clip(args[0]))
	var verbs []string
	for _, c := range cmd.Commands() {
		if !c.Hidden {
			verbs = append(verbs, c.Name())
		}
	}
	if near := wording.Suggest(args[0], verbs); len(near) > 0 {
		return jobs.WithHint(err, "did you mean %s?", wording.Either(near))
	}
	return jobs.WithHint(err, "%s --help lists the commands", cmd.CommandPath())
}

// FlagError explains a wrong flag, or the unknown command that precedes it.
func FlagError(cmd *cobra.Command, err error) error {
	if args := cmd.Flags().Args(); !cmd.HasParent() && len(args) > 0 {
		return KnownCommand(cmd, args)
	}
	wrong := jobs.Errorf(jobs.Invalid, "%w", err)
	if name, ok := strings.CutPrefix(err.Error(), "unknown flag: --"); ok {
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
		if near := wording.Suggest(name, names); len(near) > 0 {
			return jobs.WithHint(wrong, "did you mean --%s?", strings.Join(near, " or --"))
		}
	}
	return jobs.WithHint(wrong, "%s --help lists the flags", cmd.CommandPath())
}

// Must panics after an error in registering a completion, which is a programming mistake.
func Must(err error) {
	if err != nil {
		panic(err)
	}
}

// OutputFlagName is the long name of -o.
const OutputFlagName = "output"

// OutputFlag adds -o, with the common formats and any more. The command then prints its data with Console.Show.
func OutputFlag(cmd *cobra.Command, format *string, more ...string) {
	cmd.Annotations = map[string]string{OutputFlagName: strings.Join(more, " ")}
	cmd.Flags().StringVarP(format, OutputFlagName, "o", console.FormatTable, "`FORMAT` of the data: "+wording.Either(formatsOf(cmd)))
	complete := cobra.FixedCompletions(formatsOf(cmd), cobra.ShellCompDirectiveNoFileComp)
	Must(cmd.RegisterFlagCompletionFunc(OutputFlagName, complete))
}

// formatsOf returns the formats of a command.
func formatsOf(cmd *cobra.Command) []string {
	common := []string{console.FormatTable, console.FormatWide, console.FormatJSON, console.FormatYAML, console.FormatName}
	return append(common, strings.Fields(cmd.Annotations[OutputFlagName])...)
}

// CheckFormat refuses a format that a command does not have. source is the flag or variable that asked for it.
func CheckFormat(cmd *cobra.Command, source, format string) error {
	if slices.Contains(formatsOf(cmd), format) {
		return nil
	}
	return jobs.Errorf(jobs.Invalid, "%s: expected %s", source, wording.Either(formatsOf(cmd)))
}

// AllowFlag lets the submitter name folders into which a job's links may lead.
func AllowFlag(cmd *cobra.Command, dirs *[]string) {
	cmd.Flags().StringArrayVar(dirs, "allow", nil, "let links in the job's folder lead into `DIR`, such as a network drive; may be repeated")
	Must(cmd.MarkFlagDirname("allow"))
}

// AllowArguments returns the flags with which another command can load the same job.
func AllowArguments(dirs []string) (flags string) {
	for _, dir := range dirs {
		flags += " --allow " + wording.QuotePath(dir)
	}
	return flags
}
