package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/term"
	"google.golang.org/grpc"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/program"
	"idlegrid/agent/service"
	"idlegrid/coordinator/internal/backup"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// standardStream is the file name for standard input or output.
const standardStream = "-"

func newBackup() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Copy the whole state folder into one file",
		Long: "Write a consistent copy of the state folder to FILE, or to standard output if FILE is -. The coordinator may be\n" +
			"running or stopped. An earlier backup of this grid is replaced only when the new one is complete.\n\n" +
			"The file is a tar archive with the grid's secret keys and the jobs' inputs, and is not encrypted. Keep it as safe\n" +
			"as the coordinator itself.",
		Example: "  gridcoordinator backup /srv/backups/grid.tar\n  gridcoordinator backup - | gpg -e -r it -o grid.tar.gpg",
		Args:    cobra.ExactArgs(1),
	}
	state := program.StateFlag(cmd, "coordinator")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		dir, err := openState(*state)
		if err != nil {
			return err
		}
		defer dir.Close() // only read
		source := backup.Source{Dir: dir, Snapshot: func(ctx context.Context) (string, error) { return askSnapshot(ctx, *state) }}
		var summary backup.Summary
		switch out := cmd.OutOrStdout(); {
		case args[0] != standardStream:
			summary, err = source.WriteFile(cmd.Context(), args[0])
		case isTerminal(out):
			err = jobs.WithHint(jobs.Errorf(jobs.Invalid, "standard output is a terminal"), "name a file, or redirect the output")
		default:
			if err := makePrivate(out); err != nil {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: other users may be able to read the backup; run chmod 600 on it: %v\n", err)
			}
			signal.Ignore(syscall.SIGPIPE) // If the reader of a pipe fails, the copies of the databases must still be removed.
			summary, err = source.Write(cmd.Context(), out)
		}
		if jobs.KindOf(err) == jobs.NotFound && jobs.HintOf(err) == "" {
			err = jobs.WithHint(err, "name the coordinator's folder with --state; an agent's folder needs no backup")
		}
		if err != nil {
			return fmt.Errorf("back up %s: %w", *state, err)
		}
		fmt.Fprintln(cmd.ErrOrStderr(), "wrote", describeBackup(summary))
		if identity.HasRootKey(dir) {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning: it includes root-key.pem; move that file from the state folder to offline storage")
		}
		return nil
	}
	return cmd
}

// makePrivate takes other users' access from a file to which a shell has redirected the output. On Windows its folder decides.
func makePrivate(stream io.Writer) error {
	f, ok := stream.(*os.File)
	if !ok || runtime.GOOS == "windows" {
		return nil
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Mode()&0o077 == 0 {
		return err
	}
	return f.Chmod(0o600)
}

func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

func askSnapshot(ctx context.Context, state string) (folder string, err error) {
	err = node.WithSelf(state, func(conn grpc.ClientConnInterface) error {
		reply, err := gridv1.NewBackupsClient(conn).Snapshot(ctx, &gridv1.SnapshotRequest{})
		folder = reply.GetFolder()
		return err
	})
	if errors.Is(err, node.ErrNotRunning) {
		err = jobs.WithHint(jobs.Errorf(jobs.Unavailable, "the coordinator has just stopped"), "try again")
	}
	return folder, err
}

func describeBackup(s backup.Summary) string {
	return fmt.Sprintf("the backup of grid %s from %s: %s, %s", program.Brief(program.ShortJob(s.Grid), 64), wording.ZonedMinute(s.Created),
		program.Count(s.Files, "file"), program.Bytes(s.Bytes))
}

const afterRestore = `Earlier tokens are void. Later jobs, revocations and drains return from the
agents; a key that was revoked later works until one of them is reached.
Each group is suspended until an operator checks its members and runs:
  gridctl group add NAME --confirm
`

func newRestore() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Unpack a backup into a state folder that has no grid",
		Long: "Verify a backup and unpack it into a state folder that has no grid and no unrelated files. FILE may be - for\n" +
			"standard input. Stop the coordinator that this one replaces first; agents and jobs keep running.\n\n" + afterRestore,
		Example: "  gridcoordinator restore /srv/backups/grid.tar\n  gridcoordinator restore --check /srv/backups/grid.tar",
		Args:    cobra.ExactArgs(1),
	}
	state := program.StateFlag(cmd, "coordinator")
	check := cmd.Flags().Bool("check", false, "only verify the backup")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		from, name := cmd.InOrStdin(), "standard input"
		if args[0] != standardStream {
			f, err := os.Open(args[0])
			if err != nil {
				return jobs.WithHint(err, "name a backup that this user can read, or - for standard input")
			}
			defer f.Close() // only read
			from, name = f, args[0]
		}
		if isTerminal(from) {
			return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s is a terminal", name), "name a file, or redirect the input")
		}
		if *check {
			summary, err := backup.Check(from)
			if err != nil {
				return fmt.Errorf("check %s: %w", name, err)
			}
			fmt.Fprintln(cmd.OutOrStdout(), "verified", describeBackup(summary))
			return nil
		}
		if err := restore(cmd.Context(), cmd.OutOrStdout(), *state, from); err != nil {
			return fmt.Errorf("restore from %s: %w", name, err)
		}
		return nil
	}
	return cmd
}

func restore(ctx context.Context, out io.Writer, state string, from io.Reader) error {
	_, statErr := os.Lstat(state)
	dir, err := makeState(state)
	if err != nil {
		return err
	}
	restored, err := backup.Restore(ctx, dir, from)
	if err := errors.Join(err, dir.Close()); err != nil {
		if errors.Is(statErr, fs.ErrNotExist) {
			// Otherwise mv would put the old folder inside this one. Remove fails, as it should, if files were restored.
			_ = os.Remove(state)
		}
		return err
	}
	fmt.Fprintln(out, "restored", describeBackup(restored.Summary))
	if err := os.Chmod(state, 0o700); err != nil { //nolint:gosec // a folder needs the execute bit
		fmt.Fprintf(out, "warning: other users may be able to list the state folder: %v\n", err)
	}
	if restored.SetAside != "" {
		fmt.Fprintf(out, "The files that it replaced are in the subfolder %s.\n", restored.SetAside)
	}
	fmt.Fprint(out, afterRestore)
	installation := program.InstallationOf("gridcoordinator", state)
	if installation.IsService && service.CheckControl() == nil { // An administrator may have just created the folder.
		if err := installation.Service.AdoptState(); err != nil {
			return jobs.WithHint(err, "the files are restored; before you start the service, give its user access to %s", state)
		}
	}
	fmt.Fprintf(out, "The coordinator is in %s; %s\n", state, installation.HowToStart())
	return nil
}
