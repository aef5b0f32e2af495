package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"

	"github.com/spf13/cobra"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/program"
	"idlegrid/agent/service"
	"idlegrid/jobs"
)

type joinFlags struct {
	state       *string
	start       bool
	features    featureFlags
	storeOnly   storeOnlySetup
	upgradeKeys upgradeKeyFlags
}

func newJoin() *cobra.Command {
	var f joinFlags
	cmd := &cobra.Command{
		Use:   "join TOKEN",
		Short: "Join a grid with a token",
		Long: "join creates a key on this machine and has the coordinator certify it. If the machine has joined the token's grid\n" +
			"already, join succeeds and keeps its key, unless that was revoked. TOKEN - reads the token from standard input,\n" +
			"which keeps it out of the process list.\n\n" +
			"An office PC that joins gets --keep-awake, so it does not sleep while it works. --keep-awake=false declines that.\n\n" +
			"On a machine that has joined, --native, --keep-awake, --wake, --upgrade-key and --start need no token. Policy\n" +
			"files and Group Policy override the first three.\n\n" +
			"--upgrade-key turns on upgrades through the grid: this machine installs the releases that one of the given keys has\n" +
			"signed. It replaces the keys that were pinned before, and needs an administrator and the agent's deb, rpm or MSI.\n\n" +
			"--store-only sets up an always-on agent that keeps results available while the PCs sleep, but runs no units. It adds\n" +
			"cores: 0 and a disk quota to flags.yaml, and another port if the coordinator has the default one on this machine.",
		Example: "  gridagent join --native --start grid1.eyJ...\n  gridagent join - <token\n  gridagent join --wake\n" +
			"  gridagent join --store-only --start - <token\n  gridagent join --upgrade-key release.key.pub",
	}
	f.state = program.StateFlag(cmd, "agent")
	cmd.Flags().BoolVar(&f.start, "start", false, "start or restart the installed service and wait until it answers")
	f.features.register(cmd.Flags())
	f.storeOnly.register(cmd)
	f.upgradeKeys.register(cmd.Flags())
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 && f.given() {
			return nil
		}
		return cobra.ExactArgs(1)(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), cmd.OutOrStdout(), args) }
	return cmd
}

// given reports whether a flag requests more than joining.
func (f *joinFlags) given() bool {
	return f.start || f.features.given() || f.storeOnly.given() || f.upgradeKeys.given()
}

func (f *joinFlags) run(ctx context.Context, out io.Writer, args []string) error {
	installation := program.InstallationOf("gridagent", *f.state)
	if err := f.prepare(installation, args); err != nil {
		return err
	}
	id, isNew, err := joinOnce(ctx, *f.state, args)
	if err != nil {
		return err
	}
	outcome := fmt.Sprintf("already joined this grid as %s agent %s", id.Caller().Class, id.ID().Short())
	next := "nothing changed"
	if isNew {
		outcome, next = fmt.Sprintf("joined as %s agent %s", id.Caller().Class, id.ID().Short()), installation.HowToStart()
	}
	onlyJoins := !f.given()
	if onlyJoins {
		outcome += "; " + next
	}
	fmt.Fprintln(out, outcome)
	if isNew {
		err = f.features.applyDefaults(out, installation, id.Caller().Class)
	}
	if err != nil || onlyJoins {
		return err
	}
	return f.apply(ctx, out, installation, id.Caller().Class)
}

// prepare secures the state folder and checks the flags, so that join can refuse before it uses the token.
func (f *joinFlags) prepare(installation program.Installation, args []string) error {
	if f.start {
		if err := installation.CheckStart(); err != nil {
			return err
		}
	}
	if err := service.SecureState(*f.state); err != nil { // before any file in it is read
		return err
	}
	if f.features.given() {
		if err := f.features.check(installation); err != nil {
			return err
		}
	}
	if err := f.upgradeKeys.check(installation.IsService); err != nil {
		return err
	}
	return f.storeOnly.prepare(*f.state, args, f.features.values.Native)
}

// apply stores the flags' settings on a machine that has joined, and starts its agent or prints how to do so.
func (f *joinFlags) apply(ctx context.Context, out io.Writer, installation program.Installation, class peer.Class) error {
	if err := f.storeOnly.apply(out, installation); err != nil {
		return err
	}
	if f.features.given() {
		if err := f.features.apply(ctx, out, installation, class); err != nil {
			return err
		}
	}
	if err := f.upgradeKeys.apply(ctx, out); err != nil {
		return jobs.WithHint(err, "this machine has joined; correct the fault and run: %s", installation.Command("join", "--upgrade-key", "KEY"))
	}
	if f.start {
		return installation.Start(ctx, out)
	}
	running, err := node.Running(*f.state)
	switch {
	case err != nil:
	case !running:
		fmt.Fprintln(out, installation.HowToStart())
	case f.storeOnly.changed(), f.features.needsRestart(class, installation.IsService && runtime.GOOS == "linux"):
		fmt.Fprintf(out, "the agent is running with its old settings; %s\n", installation.HowToRestart())
	}
	return err
}

// joinOnce returns this machine's identity. It joins with the token in args, unless the machine has joined already.
func joinOnce(ctx context.Context, state string, args []string) (id *identity.Identity, isNew bool, err error) {
	if len(args) == 0 {
		if _, err := classOf(state); err != nil {
			return nil, false, err
		}
		id, err = node.WhoIs(state)
		return id, false, err
	}
	token, err := program.Token(os.Stdin, args[0])
	if err != nil {
		return nil, false, err
	}
	if id, err = join(ctx, state, token); jobs.KindOf(err) != jobs.Exists {
		return id, true, err
	}
	id, err = confirmJoined(ctx, state, token, err)
	return id, false, err
}

// classOf returns the class of the agent in a state folder. If there is none, the hint names the command that joins.
func classOf(state string) (peer.Class, error) {
	class, err := node.ClassOf(state)
	if jobs.KindOf(err) != jobs.NotFound {
		return class, err
	}
	installation, args := program.InstallationOf("gridagent", state), []string{"TOKEN"}
	if installation.IsService {
		args = []string{"--start", "TOKEN"}
	}
	return class, jobs.WithHint(err, "get a token from `gridcoordinator token`, and run: %s", installation.Command("join", args...))
}

// confirmJoined returns the identity of a state folder that belongs to an agent of the token's grid, and otherwise refusal.
// It fails if the agent is locked out. The token is not sent, so it may be used up or expired.
func confirmJoined(ctx context.Context, state, text string, refusal error) (*identity.Identity, error) {
	token, err := identity.ParseToken(text)
	if err != nil {
		return nil, err
	}
	id, err := node.WhoIs(state)
	if err != nil || id.Caller().Role != peer.Agent {
		return nil, refusal
	}
	if jobs.DigestOf(id.Root) != token.Root {
		return nil, jobs.WithHint(fmt.Errorf("%w, and this token is for another grid", refusal), "name another folder with --state, or first run: %s",
			program.InstallationOf("gridagent", state).Command("leave"))
	}
	if _, err := node.LoadRevocations(os.DirFS(state), id.Root); err != nil {
		return nil, err
	}
	return id, node.CheckLockout(ctx, state)
}

// join enrols this machine. On failure it removes a folder that it created, unless the folder has a key to retry with.
func join(ctx context.Context, state, token string) (*identity.Identity, error) {
	token, err := program.Token(os.Stdin, token)
	if err != nil {
		return nil, err
	}
	details, err := agent.Details()
	if err != nil {
		return nil, err
	}
	_, missing := os.Stat(state)
	dir, err := program.MakeState(state)
	if err != nil {
		return nil, err
	}
	id, _, err := node.Enrol(ctx, dir, token, details, peer.Agent)
	if err == nil {
		err = service.KeepOwner(dir)
	}
	if err := errors.Join(err, dir.Close()); err != nil {
		if errors.Is(missing, fs.ErrNotExist) {
			_ = os.Remove(state) // fails if there is a key
		}
		return nil, err
	}
	return id, nil
}
