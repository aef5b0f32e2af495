package ctl

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/keyboard"
	"idlegrid/coordinator/internal/submitter/offer"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// folderSettings are the parts of a command line that affect the other files of the job's folder.
type folderSettings struct {
	send    *bool // nil without --send-folder
	results resultsOptions
	joblog  string
}

// sendFolderFlag lets the submitter answer the question about the folder's other files in advance.
func (a *app) sendFolderFlag(cmd *cobra.Command) {
	cmd.Flags().BoolFunc("send-folder", "also send the folder's other files, except hidden and private ones; =false prevents that",
		func(text string) error {
			send, err := strconv.ParseBool(text)
			if a.folder.send = &send; err != nil {
				return jobs.Errorf(jobs.Invalid, "expected true or false")
			}
			return nil
		})
}

// folderOptions returns the options for a job's draft. The keyboard is optional.
func (a *app) folderOptions(k *keyboard.Keyboard, jobIsOnStdin bool) draft.FolderOptions {
	s := &a.folder
	o := draft.FolderOptions{Send: s.send, Answers: a.folderAnswers(), TableSource: s.results.From}
	if k != nil {
		o.Terminal = offer.NewTerminal(k, a.stderr)
	}
	o.OwnFiles = func(m *manifest.Manifest) []fs.FileInfo {
		own := draft.Existing(s.results.Table, s.joblog, cmp.Or(s.results.Dir, defaultDir(m)))
		streams := []io.Writer{a.stdout, a.stderr}
		if in, isFile := a.stdin.(*os.File); isFile && jobIsOnStdin {
			streams = append(streams, in)
		}
		for _, stream := range streams {
			if info := regularFileOf(stream); info != nil {
				own = append(own, info)
			}
		}
		return own
	}
	return o
}

// folderAnswers returns those of the current login. A command that needs the login reports any fault in it.
func (a *app) folderAnswers() offer.Answers {
	login, err := a.loginFolder()
	if err != nil {
		return offer.Answers{}
	}
	return offer.AnswersOf(login)
}

func newForgetAnswersCommand(a *app) *cobra.Command {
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
			return a.forgetAnswers(append(args, ".")[0], all)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "forget the answers for all folders")
	return cmd
}

func (a *app) forgetAnswers(folder string, all bool) error {
	login, err := a.loginFolder()
	if err != nil {
		return err
	}
	found, subject := true, "all folders"
	if all {
		err = offer.ForgetAll(login)
	} else {
		subject = results.Resolved(folder)
		found, err = offer.Forget(login, folder)
	}
	switch {
	case err != nil:
		return fmt.Errorf("forget the answers for %s: %w", subject, err)
	case found:
		a.say("forgot your answers for %s", subject)
	default:
		a.say("this login has no answers for %s", subject)
	}
	return nil
}
