package main

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"

	"github.com/spf13/pflag"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/program"
	"idlegrid/agent/service"
	"idlegrid/jobs"
)

// agentService describes the agent as a system service.
func agentService() program.Daemon {
	token := ""
	var features featureFlags
	var upgradeKeys upgradeKeyFlags
	return program.Daemon{
		Of: service.Agent, Role: "agent", Run: newRun,
		Flags: func(f *pflag.FlagSet) {
			f.StringVar(&token, "join-token", "", "token to join a grid with, unless this machine has joined; - reads standard input")
			features.register(f)
			if runtime.GOOS == "windows" { // Only the MSI calls install. Linux packages bring their own service.
				upgradeKeys.register(f)
			}
		},
		Configure: func(s *service.Service) error {
			resolved, err := features.resolve(s.State)
			s.Native = resolved.Native
			return jobs.Ignore(err, fs.ErrPermission) // --dry-run needs no rights, and a real installation checks them next.
		},
		Prepare: func(ctx context.Context, to io.Writer, state string) error {
			if err := upgradeKeys.check(true); err != nil {
				return err
			}
			executable, err := os.Executable()
			if err != nil {
				return err
			}
			installation := program.InstallationOf("gridagent", state)
			installation.Service.Program, installation.IsService = executable, true // when the user reads the hints
			class, isNew, err := prepare(ctx, to, state, token)
			if isNew {
				err = features.applyDefaults(to, installation, class)
			}
			if err == nil {
				err = upgradeKeys.apply(ctx, to)
			}
			if err != nil || !features.given() {
				return err
			}
			return features.save(to, installation, class)
		},
		Uninstalled: uninstallFeatures,
	}
}

// prepare joins a grid, unless the state folder has. isNew reports whether this call has joined.
func prepare(ctx context.Context, to io.Writer, state, token string) (class peer.Class, isNew bool, err error) {
	if err := service.SecureState(state); err != nil {
		return 0, false, err
	}
	class, err = node.ClassOf(state)
	switch {
	case err == nil:
		fmt.Fprintf(to, "joined already, as %s agent\n", class)
		return class, false, nil
	case jobs.KindOf(err) != jobs.NotFound:
		return class, false, err
	case token == "":
		return class, false, jobs.WithHint(err, "add --join-token with a token from `gridcoordinator token`")
	}
	id, err := join(ctx, state, token)
	if err != nil {
		return class, false, err
	}
	fmt.Fprintf(to, "joined as %s agent %s\n", id.Caller().Class, id.ID().Short())
	return id.Caller().Class, true, nil
}
