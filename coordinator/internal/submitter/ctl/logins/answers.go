package logins

import (
	"fmt"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/offer"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
)

// Answers returns those of the current login. A command that needs the login reports any fault in it.
func (login *Login) Answers() offer.Answers {
	dir, err := login.folder()
	if err != nil {
		return offer.Answers{}
	}
	return offer.AnswersOf(dir)
}

// NewForgetAnswersCommand returns gridctl forget-answers.
func NewForgetAnswersCommand(con *console.Console, login *Login) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "forget-answers [FOLDER]",
		Short: "Forget whether to send a folder's other files",
		Long: "forget-answers deletes your answers to the question whether the other files of a folder go with its jobs. The next\n" +
			"job there sends none of them unless you agree again. FOLDER is the current folder by default. Files that earlier jobs\n" +
			"have sent stay on the grid until those jobs end.",
		Example: "  gridctl forget-answers\n  gridctl forget-answers --all",
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return nil, cobra.ShellCompDirectiveFilterDirs
		},
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 || len(args) > 0 && all {
				return jobs.WithHint(jobs.Errorf(jobs.Invalid, "gridctl forget-answers takes one folder, or --all"), "gridctl forget-answers --help has examples")
			}
			return forgetAnswers(con, login, append(args, ".")[0], all)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "forget the answers for all folders")
	return cmd
}

func forgetAnswers(con *console.Console, login *Login, folder string, all bool) error {
	dir, err := login.folder()
	if err != nil {
		return err
	}
	found, subject := true, "all folders"
	if all {
		err = offer.ForgetAll(dir)
	} else {
		subject = results.Resolved(folder)
		found, err = offer.Forget(dir, folder)
	}
	switch {
	case err != nil:
		return fmt.Errorf("forget the answers for %s: %w", subject, err)
	case found:
		con.Infof("forgot your answers for %s", subject)
	default:
		con.Infof("this login has no answers for %s", subject)
	}
	return nil
}
