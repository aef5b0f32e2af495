package operate

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/program"
	"idlegrid/agent/release"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/releasedir"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// NewUpgradeCommand returns gridctl upgrade.
func NewUpgradeCommand(con *console.Console, login *logins.Login) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Sign agent releases and roll them out (operators)",
		Long: "A machine installs a release only if a key that is pinned on it has signed the release. Pin one with gridagent join\n" +
			"--upgrade-key, or the MSI property UPGRADE_KEY. Upgrade the coordinator first, by hand.",
		Example: "  gridctl upgrade keygen release.key                # once\n" +
			"  gridctl upgrade sign packages --key release.key\n" +
			"  gridctl upgrade start packages\n" +
			"  gridctl upgrade status",
		Args: cmdline.KnownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newUpgradeKeygenCommand(con), newUpgradeSignCommand(con), newUpgradeStartCommand(con, login),
		newRolloutCommand(con, login, gridv1.UpgradesClient.Status, "status", "Show the rollout and the state of the machines",
			"status groups the machines by state and message. -o wide and -o json list every machine."),
		newRolloutCommand(con, login, gridv1.UpgradesClient.Pause, "pause", "Let no more machines begin to install",
			"pause stops the rollout until resume. Installations that have begun still finish."),
		newRolloutCommand(con, login, gridv1.UpgradesClient.Resume, "resume", "Continue a paused or halted rollout",
			"resume ends a pause or a halt. The machines that have failed so far no longer halt the rollout. To retry them, use start."),
		newRolloutCommand(con, login, gridv1.UpgradesClient.Cancel, "cancel", "End the rollout",
			"cancel ends the rollout. Installations that have begun still finish, and upgraded machines keep the new version."))
	return cmd
}

// rolloutCall is a method of the Upgrades service that returns the status.
type rolloutCall func(gridv1.UpgradesClient, context.Context, *gridv1.UpgradeRequest, ...grpc.CallOption) (*gridv1.UpgradeStatus, error)

func newRolloutCommand(con *console.Console, login *logins.Login, call rolloutCall, name, short, long string) *cobra.Command {
	cmd := &cobra.Command{
		Use: name, Short: short, Long: long, Example: "  gridctl upgrade " + name, Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return login.WithConn(cmd.Context(), func(g *connection.Conn) error {
				status, err := askAsOperator(cmd.Context(), g, "upgrade "+name, gridv1.NewUpgradesClient, call, &gridv1.UpgradeRequest{})
				if err != nil {
					return err
				}
				return showRollout(con, status)
			})
		},
	}
	cmdline.OutputFlag(cmd, &con.Format)
	return cmd
}

func newUpgradeStartCommand(con *console.Console, login *logins.Login) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "start FOLDER",
		Short: "Roll out a signed release",
		Long: "start sends the release in FOLDER to the coordinator, and returns. Each platform begins with a few machines, and more\n" +
			"follow as those come back healthy. A failure halts the rollout.\n\n" +
			"Starting again replaces the rollout, and retries the machines that have failed or refused.",
		Example:           "  gridctl upgrade start packages",
		Args:              cmdline.Exactly("FOLDER"),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs),
		RunE:              func(cmd *cobra.Command, args []string) error { return startUpgrade(cmd.Context(), con, login, args[0]) },
	}
	cmdline.OutputFlag(cmd, &con.Format)
	return cmd
}

func startUpgrade(ctx context.Context, con *console.Console, login *logins.Login, dir string) error {
	folder, err := releasedir.Open(dir)
	if err != nil {
		return err
	}
	unlisted, err := folder.Unlisted()
	if err != nil {
		return err
	}
	return login.WithConn(ctx, func(g *connection.Conn) error {
		status, err := startRollout(ctx, con, g, folder)
		if err != nil {
			return err
		}
		err = showRollout(con, status)
		for _, warning := range rolloutWarnings(status, folder.Signers) {
			con.Warn(warning)
		}
		if folder.Release.Expires.IsZero() {
			con.Warn("this release's signature never expires; sign later releases with an up-to-date gridctl")
		}
		if len(unlisted) > 0 {
			con.Warn("the release does not include " + strings.Join(unlisted, ", ") + "; to add packages, sign and start again")
		}
		return err
	})
}

// startRollout sends the packages that the coordinator lacks, and starts the rollout.
func startRollout(ctx context.Context, con *console.Console, g *connection.Conn, folder *releasedir.Folder) (*gridv1.UpgradeStatus, error) {
	req := &gridv1.StartUpgradeRequest{Release: &gridv1.SignedRelease{List: folder.Signed.List, Signatures: folder.Signed.Signatures}}
	unsent := slices.Clone(folder.Release.Packages)
	for {
		reply, err := askAsOperator(ctx, g, "upgrade start", gridv1.NewUpgradesClient, gridv1.UpgradesClient.Start, req)
		if err != nil || len(reply.GetMissing()) == 0 {
			return reply.GetStatus(), err
		}
		for _, digest := range reply.GetMissing() {
			i := slices.IndexFunc(unsent, func(p release.Package) bool { return p.SHA256 == hex.EncodeToString(digest) })
			if i < 0 {
				return nil, jobs.WithHint(jobs.Errorf(jobs.Internal, "the coordinator asks for package %.8x, which was already sent or is not in the release", digest),
					"check the coordinator's log and free disk space, and start again")
			}
			p := unsent[i]
			unsent = slices.Delete(unsent, i, i+1)
			data, err := folder.ReadPackage(p)
			if err != nil {
				return nil, err
			}
			con.Infof("sending %s (%s)", p.File, console.Bytes(p.Size))
			if err := sendPackage(ctx, g, data); err != nil {
				return nil, fmt.Errorf("send %s to the coordinator: %w", p.File, err)
			}
		}
	}
}

// rolloutWarnings returns the likely mistakes in a rollout that has just started. signers are the IDs of the signing keys.
func rolloutWarnings(status *gridv1.UpgradeStatus, signers []string) (warnings []string) {
	// The version of a development build has no order.
	if order, err := release.Compare(status.GetVersion(), status.GetCoordinatorVersion()); err == nil && order > 0 {
		warnings = append(warnings, fmt.Sprintf("release %s is newer than the coordinator (%s), which should be upgraded first, by hand; "+
			"gridctl upgrade pause stops the rollout until then", status.GetVersion(), status.GetCoordinatorVersion()))
	}
	if !slices.ContainsFunc(status.GetMachines(), func(m *gridv1.UpgradeMachine) bool {
		return slices.ContainsFunc(m.GetKeys(), func(id string) bool { return slices.Contains(signers, id) })
	}) {
		warnings = append(warnings, fmt.Sprintf("no machine has pinned a key that signed this release (%s), so none will install it; "+
			"gridctl upgrade status -o wide lists the pinned keys", strings.Join(signers, ", ")))
	}
	newer := 0
	for _, m := range status.GetMachines() {
		if order, err := release.Compare(m.GetVersion(), status.GetVersion()); err == nil && len(m.GetKeys()) > 0 && order > 0 {
			newer++
		}
	}
	if newer > 0 {
		warnings = append(warnings, fmt.Sprintf("release %s is older than the version on %s, which will refuse it", status.GetVersion(), program.Count(newer, "machine")))
	}
	return warnings
}

// sendPackage uploads a package of an agent release to the coordinator.
func sendPackage(ctx context.Context, g *connection.Conn, data []byte) error {
	to, err := g.Coordinator(ctx)
	if err == nil {
		err = g.RetryBusy(ctx, peer.Coordinator, connection.BusyTimeout, func() error {
			_, err := new(blobs.Client).Send(ctx, to, peer.UpgradeJob(), jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}, bytes.NewReader(data))
			return err
		})
	}
	return connection.NeedsCoordinator("upgrade start", err)
}
