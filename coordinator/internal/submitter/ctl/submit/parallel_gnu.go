package submit

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/jobs"
)

// gnuFlags adds the options that parallel shares with GNU parallel.
func (o *parallelOptions) gnuFlags(cmd *cobra.Command) {
	f, job := cmd.Flags(), &o.job
	f.StringArrayVarP(&job.ArgFiles, "arg-file", "a", nil, "read values from `FILE`, or split it with --pipepart")
	f.StringVarP(&job.Colsep, "colsep", "C", "", "split each value into {1}, {2}… at this `REGEXP`")
	f.StringVar(&job.Header, "header", "", "with `:` the first value names a placeholder; with --pipe, the lines that each block repeats")
	f.BoolVar(&job.Link, "link", false, "take one value from each source at a time, instead of all combinations")
	f.FuncP("max-replace-args", "N", "give each unit this `NUMBER` of values or, with --pipe, records", o.setPerUnit)
	f.FuncP("max-args", "n", "the same as -N `NUMBER`", o.setPerUnit)
	f.BoolFuncP("null", "0", "values end with a NUL byte instead of a line break", func(string) error { job.Delimiter = "\x00"; return nil })
	f.FuncP("delimiter", "d", "values end with this `TEXT` instead of a line break", func(text string) (err error) {
		job.Delimiter, err = strconv.Unquote(`"` + strings.NewReplacer(`"`, `\"`, "\n", `\n`, `\0`, `\x00`).Replace(text) + `"`)
		return err
	})
	f.BoolVarP(&job.SkipEmpty, "no-run-if-empty", "r", false, "skip blank values")
	f.BoolVar(&job.SkipFirstLine, "skip-first-line", false, "skip the first value")
	f.BoolVarP(&job.Quote, "quote", "q", false, "treat each argument as one word, without shell syntax")
	f.StringVarP(&job.Placeholder, "placeholder", "I", "", "use `TEXT` instead of {}")
	f.BoolVar(&o.pipe, "pipe", false, "split standard input into blocks of whole records, and give each to a unit's standard input")
	f.BoolVar(&job.PipePart, "pipepart", false, "the same for the file of -a")
	f.StringVar(&job.Block, "block", "", "`SIZE` of a block, such as 10M (default 1M)")
	f.BoolVar(&job.Tag, "tag", false, "start each line of output with the unit's values")
	f.StringVar(&job.TagString, "tagstring", "", "start each line of output with `TEXT`, which may have placeholders")
	f.BoolVarP(&o.printCommands, "print-commands", "v", false, "print each unit's command before its output")
	f.BoolVar(&o.dryRun, "dry-run", false, "print the commands and the files that would be sent, and run nothing")
	f.StringVar(&o.source.Joblog, "joblog", "", "write each unit's PC, run time and exit code to `FILE`")
	f.StringVar(&job.Halt, "halt", "", "hold the job after failed units: `WHEN` is never, or soon,fail=N")
	f.UintVar(&job.Tries, "retries", 0, "try a failing unit this `NUMBER` of times in all (default 3)")
	addIneffectiveFlags(f, &job.Jobs)
	f.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(gnuSpellings[name], name))
	})
	cmd.SetFlagErrorFunc(explainGNUOption)
}

func (o *parallelOptions) setPerUnit(text string) error {
	n, err := strconv.ParseUint(text, 10, 31)
	if o.job.PerUnit, o.job.NoValues = int(n), n == 0; err != nil {
		return errors.New("expected a whole number")
	}
	return nil
}

// addIneffectiveFlags accepts the options that only affect how GNU parallel schedules jobs and shows their progress.
func addIneffectiveFlags(f *pflag.FlagSet, jobSlots *string) {
	for name, short := range map[string]string{"jobs": "j", "max-procs": "P"} {
		f.StringVarP(jobSlots, name, short, "", "has no effect")
		f.Lookup(name).Hidden = true
	}
	for _, name := range strings.Fields("nice load memfree delay tmpdir") {
		f.String(name, "", "has no effect")
		f.Lookup(name).Hidden = true
	}
	for _, names := range strings.Fields("keep-order,k ungroup,u verbose,t line-buffer eta bar progress will-cite no-notice gnu plain noswap compress shuf") {
		name, short, _ := strings.Cut(names, ",")
		f.BoolP(name, short, false, "has no effect")
		f.Lookup(name).Hidden = true
	}
}

// gnuSpellings maps GNU parallel's other names of options to ours.
var gnuSpellings = map[string]string{
	"argfile": "arg-file", "col-sep": "colsep", "xapply": "link", "pipe-part": "pipepart", "spreadstdin": "pipe", "block-size": "block",
	"blocksize": "block", "tag-string": "tagstring", "dryrun": "dry-run", "dr": "dry-run", "jl": "joblog", "halt-on-error": "halt",
	"keeporder": "keep-order", "lb": "line-buffer", "linebuffer": "line-buffer", "line-buffered": "line-buffer", "willcite": "will-cite",
	"norunifempty": "no-run-if-empty", "maxargs": "max-args", "tempdir": "tmpdir",
}

// gnuEquivalents has the hints for the options that parallel refuses, each after the options that it is for.
var gnuEquivalents = [][2]string{
	{"--timeout", "--unit-timeout limits each unit, as in --unit-timeout 90s"},
	{"-X -m --xargs -L -l --max-lines -s --max-chars", "-N gives each unit a number of values, or of records with --pipe"},
	{"--resume --resume-failed --retry-failed", "--reuse skips the units that have succeeded before; gridctl retry reruns failed ones"},
	{"--results --res --files", "--table FILE writes the output of each unit beside its values; --save makes a job with a results folder"},
	{"-S --sshlogin --sshloginfile --slf --onall --nonall", "the grid chooses the PCs; --in-group limits them, and --local runs here"},
	{"--transfer --transferfile --tf --return --trc --cleanup --basefile --bf", "files in the arguments are sent and new ones come back; --input sends others"},
	{"--workdir --wd", "run gridctl in that folder, or start the command with cd FOLDER &&"},
	{"--group", "each unit's output always stays together; --" + groupFlag + " GROUP makes a job confidential"},
	{"--csv --trim", "--colsep splits and trims values; a job.yaml with units: {table: FILE} reads quoted CSV"},
	{"--plus --rpl --parens", "there are {}, {.}, {/}, {//}, {/.} and {#}; derive other names in a script"},
	{"-i", "write {}, or choose another placeholder with -I TEXT"},
	{"--cat --fifo", "name /dev/stdin as the file, or use ${block} in a job.yaml with units: {split: FILE}"},
	{"--recstart --recend --regexp --round-robin --round --tee", "--pipe cuts only between lines or CSV records; for other formats, split the file first and pass the parts after :::"},
	{"--semaphore --sem --bg --fg --tty --tmux", "units run without a terminal; gridctl submit starts a job without waiting"},
}

// explainGNUOption returns the error for an option that parallel does not have.
func explainGNUOption(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return cmdline.FlagError(cmd, err)
	}
	option, hint := "--"+unknown.GetSpecifiedName(), "gridctl parallel --help lists its options"
	if unknown.GetSpecifiedShortnames() != "" {
		option = option[1:]
	}
	for _, equivalent := range gnuEquivalents {
		if strings.Contains(" "+equivalent[0]+" ", " "+option+" ") {
			hint = equivalent[1]
		}
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "gridctl parallel does not support the option %s", console.Clip(option)), "%s", hint)
}
