package ctl

import (
	"os"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/jobs"
)

const configFlag, contextFlag = "config", "context"

// settings are the flags that a variable can stand for. Where a verb has the flag and it is not given, the
// variable counts; where that is not set or empty, a file or the flag's default.
func settings() [][2]string {
	return [][2]string{
		{configFlag, logins.ConfigVariable},
		{contextFlag, "GRID_CONTEXT"},
		{cmdline.OutputFlagName, "GRID_OUTPUT"},
		{cmdline.TimeoutFlagName, "GRID_TIMEOUT"},
	}
}

// settle sets the verb's flags that were not given from their variables, and checks those of all verbs.
func settle(con *console.Console, login *logins.Login, cmd *cobra.Command) error {
	login.Flags = givenLoginFlags(cmd)
	said := map[string]string{cmdline.OutputFlagName: "-o " + console.Clip(con.Format)}
	for _, s := range settings() {
		flag, value := cmd.Flag(s[0]), os.Getenv(s[1])
		if flag == nil || flag.Changed || value == "" {
			continue
		}
		said[s[0]] = s[1] + "=" + console.Clip(value)
		if err := flag.Value.Set(value); err != nil {
			return jobs.Errorf(jobs.Invalid, "%s: %w", said[s[0]], err)
		}
	}
	if login.Context != "" {
		if err := logins.CheckContextName(login.Context); err != nil {
			return err
		}
	}
	return cmdline.CheckFormat(cmd, said[cmdline.OutputFlagName], con.Format)
}

// givenLoginFlags returns the flags that a suggested command must repeat to use the same login, quoted for the shell.
func givenLoginFlags(cmd *cobra.Command) (words []string) {
	for _, name := range []string{configFlag, contextFlag} {
		if flag := cmd.Flag(name); flag != nil && flag.Changed {
			words = append(words, "--"+name, program.QuoteArgument(flag.Value.String()))
		}
	}
	return words
}

func newEnvironmentTopic() *cobra.Command {
	return &cobra.Command{
		Use:   "environment",
		Short: "Environment variables and files that gridctl uses",
		Long: "A flag takes precedence, then its variable, then the file, then the default.\n\n" +
			"  flag       variable      file     default\n" +
			"  --config   GRID_CONFIG            gridctl in the user's configuration folder\n" +
			"  --context  GRID_CONTEXT  context  default\n" +
			"  --output   GRID_OUTPUT            table, for commands that have -o\n" +
			"  --timeout  GRID_TIMEOUT           never, for commands that have --timeout\n\n" +
			"The folder of GRID_CONFIG has the key and certificate of the context default, those of other contexts in\n" +
			"contexts/NAME, and in the file context the name that `gridctl context use` made the current one. Keys are\n" +
			"readable for you alone, and are not used where others can read them.\n\n" +
			"GRID_SEND_FOLDER=true or false answers whether the other files of a job's folder are sent, unless --send-folder,\n" +
			"the key send_folder or an earlier answer decides that.\n\n" +
			"TERM=dumb shows progress in lines, as when standard error is not a terminal. There are no colours.\n\n" +
			"Examples:\n" +
			"  GRID_CONTEXT=work GRID_OUTPUT=json gridctl status\n" +
			"  export GRID_TIMEOUT=10m",
	}
}

func newExitCodesTopic() *cobra.Command {
	return &cobra.Command{
		Use:   "exit-codes",
		Short: "What gridctl's exit codes mean",
		Long: "  0    done, and nothing is known to be wrong with the results\n" +
			"  1    an error, or a risk that is not accepted\n" +
			"  2    a wrong command line or job.yaml: the same again gives the same error\n" +
			"  3    the job is incomplete or not verified; existing results were written\n" +
			"  124  --timeout ended it\n\n" +
			"Standard output has data and nothing else. Standard error has messages, the last of a failure as\n" +
			"\"gridctl: what was wrong\" and, where something can be done about it, \"hint: what to do\".\n\n" +
			"Example:\n" +
			"  gridctl results tour || [ $? -eq 3 ]   # what there is will do",
	}
}
