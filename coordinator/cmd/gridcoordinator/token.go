package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/program"
	"idlegrid/coordinator"
	"idlegrid/coordinator/internal/mailrelay"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// tokenTimeout bounds a call to the running coordinator.
const tokenTimeout = 10 * time.Second

type tokenFlags struct {
	role, class, owner string
	mail               string
	uses               int
	ttl                time.Duration
	addresses          []string
}

func newToken() *cobra.Command {
	var f tokenFlags
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Create, list and revoke join tokens",
		Long:  "Print a token with which a machine or a person joins the grid. Treat it like a password.",
		Example: "  gridcoordinator token --class office\n" +
			"  gridcoordinator token --class office --uses 500 --ttl 14d\n" +
			"  gridcoordinator token --role submitter --owner alice --mail alice@example.com",
	}
	cmd.AddCommand(newTokenList(), newTokenRevoke())
	state := program.StateFlag(cmd, "coordinator")
	cmd.Flags().StringVar(&f.role, "role", "agent", "agent, submitter or operator")
	cmd.Flags().StringVar(&f.class, "class", "", "class of an agent: always-on, office or laptop")
	cmd.Flags().StringVar(&f.owner, "owner", "", "person or department that the keys belong to (default: none)")
	cmd.Flags().StringVar(&f.mail, "mail", "", "`ADDRESS` to which mails about a submitter's jobs go (default: none)")
	cmd.Flags().IntVar(&f.uses, "uses", 1, fmt.Sprintf("how many machines or people may join, at most %d", identity.MaxTokenUses))
	cmd.Flags().DurationVar(&f.ttl, "ttl", 24*time.Hour, "how long the token is valid, at most 30 days")
	cmd.Flags().StringSliceVar(&f.addresses, "address", nil, "host:port of the coordinator (default: its address and DNS name)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		spec, err := f.spec()
		if err != nil {
			return err
		}
		address, err := f.mailAddress(spec)
		if err != nil {
			return err
		}
		dir, err := openState(*state)
		if err != nil {
			return err
		}
		text, err := mint(dir, spec)
		if err := errors.Join(err, closeState(dir)); err != nil {
			return err
		}
		_, err = callTokens(cmd.Context(), *state, gridv1.TokensClient.Register, &gridv1.TokenRequest{Token: text, Mail: address})
		switch {
		case err != nil && spec.Uses > 1: // the list must show every shared token
			return fmt.Errorf("register a token with --uses: %w", err)
		case err != nil && address != "": // only the coordinator stores the address
			return fmt.Errorf("register a token with --mail: %w", err)
		case err != nil:
			fmt.Fprintf(cmd.ErrOrStderr(), "note: `token list` will not show this token until it is used: %v\n", err)
		case address != "":
			noteMissingRelay(cmd, *state)
		}
		_, err = fmt.Fprintln(cmd.OutOrStdout(), text)
		return err
	}
	return cmd
}

func (f *tokenFlags) spec() (identity.TokenSpec, error) {
	spec := identity.TokenSpec{TTL: f.ttl, Addresses: f.addresses, Uses: f.uses}
	if f.uses < 1 || f.uses > identity.MaxTokenUses {
		return spec, jobs.Errorf(jobs.Invalid, "--uses %d: expected 1 to %d", f.uses, identity.MaxTokenUses)
	}
	var err error
	if spec.Role, err = peer.ParseRole(f.role); err != nil {
		return spec, err
	}
	if spec.Role == peer.Coordinator {
		return spec, jobs.Errorf(jobs.Invalid, "--role coordinator: a coordinator is made with gridcoordinator init")
	}
	if f.class != "" {
		if spec.Class, err = peer.ParseClass(f.class); err != nil {
			return spec, err
		}
	}
	spec.Owner = f.owner
	return spec, nil
}

// mailAddress returns the checked value of --mail.
func (f *tokenFlags) mailAddress(spec identity.TokenSpec) (string, error) {
	switch {
	case f.mail == "":
		return "", nil
	case spec.Role != peer.Submitter:
		return "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "--mail: only submitters get mails"), "add --role submitter")
	case spec.Uses > 1:
		return "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "--mail with --uses would send the mails of several logins to one address"),
			"make a token for each login, or set their addresses later with gridcoordinator mail set")
	}
	address, err := mailrelay.ParseAddress(f.mail)
	if err != nil {
		return "", fmt.Errorf("--mail: %w", err)
	}
	return address, nil
}

// mint creates a token. Its addresses default to those of the running coordinator.
func mint(dir *os.Root, spec identity.TokenSpec) (string, error) {
	if len(spec.Addresses) == 0 {
		a, err := node.LoadAddresses(dir)
		if err != nil {
			return "", jobs.WithHint(jobs.Errorf(jobs.KindOf(err), "the coordinator is not running, so its address is unknown: %w", err),
				"%s; or name where it will listen with --address host:port", program.HowToStart("gridcoordinator", dir.Name()))
		}
		if spec.Addresses = []string{a.Grid}; a.Name != "" {
			spec.Addresses = append(spec.Addresses, a.Name)
		}
	}
	return coordinator.Token(dir, spec)
}

// callTokens calls a method of the coordinator that runs on a state folder.
func callTokens[Request, Reply any](
	ctx context.Context, state string, method func(gridv1.TokensClient, context.Context, Request, ...grpc.CallOption) (Reply, error), req Request,
) (Reply, error) {
	return callCoordinator(ctx, state, tokenTimeout, gridv1.NewTokensClient, method, req)
}

// callCoordinator makes one call to the coordinator that runs on a state folder.
func callCoordinator[Client, Request, Reply any](
	ctx context.Context, state string, timeout time.Duration, service func(grpc.ClientConnInterface) Client,
	method func(Client, context.Context, Request, ...grpc.CallOption) (Reply, error), req Request,
) (reply Reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = node.WithSelf(state, func(conn grpc.ClientConnInterface) (err error) {
		reply, err = method(service(conn), ctx, req)
		return err
	})
	if errors.Is(err, node.ErrNotRunning) {
		err = jobs.WithHint(errNotRunning, "%s", program.HowToStart("gridcoordinator", state))
	}
	return reply, err
}
