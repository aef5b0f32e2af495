package operate

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	grpcpeer "google.golang.org/grpc/peer"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// NewOpenCommand returns gridctl open.
func NewOpenCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var show bool
	cmd := &cobra.Command{
		Use:   "open [JOB]",
		Short: "Open the web UI in a browser",
		Long: "open prints a link to the coordinator's web UI and opens it in a browser. The link logs you in once, within\n" +
			"five minutes, so do not share it. Submitters see their own jobs and the pool's totals; operators see\n" +
			"everything. The coordinator must be running.",
		Example: "  gridctl open\n  gridctl open tour\n  ssh -L 7746:127.0.0.1:7746 grid1   # then, here: gridctl open --print",
		Args:    cmdline.AtMostOneJob,
		RunE: func(cmd *cobra.Command, args []string) error {
			return login.WithGrid(cmd.Context(), func(g *gridclient.Client) error { return openWebUI(cmd.Context(), con, g, args, show) })
		},
	}
	cmd.Flags().BoolVar(&show, "print", false, "print the link and open nothing")
	return cmd
}

func openWebUI(ctx context.Context, con *console.Console, g *gridclient.Client, args []string, show bool) error {
	req := &gridv1.OpenRequest{}
	if len(args) == 1 {
		job, err := g.Jobs.FindJob(ctx, args[0])
		if err != nil {
			return err
		}
		req.Job = job.ID[:]
	}
	var ends grpcpeer.Peer
	reply, err := g.AskCoordinator(ctx, "the page", gridv1.NewPageClient, gridv1.PageClient.Open, req, grpc.Peer(&ends))
	if err != nil {
		return err
	}
	link, err := url.Parse(reply.GetUrl())
	if err != nil || link.Scheme != "http" && link.Scheme != "https" { // the system opens anything
		return jobs.WithHint(jobs.Errorf(jobs.Corrupt, "the coordinator gave %.80q, which is not a web link", reply.GetUrl()),
			"tell the operator: its --page-url may be wrong")
	}
	if _, err := fmt.Fprintln(con.Stdout, reply.GetUrl()); err != nil {
		return err
	}
	con.Infof("the link works once, until %s", time.UnixMilli(reply.GetEndsMs()).Format(time.TimeOnly))
	if command := tunnelCommand(link, ends.LocalAddr, ends.Addr); command != "" {
		con.Infof("the web UI listens only on the coordinator's own machine, so here the link needs a tunnel:\n  %s", command)
		con.Hint("without SSH access, ask the operator to give the coordinator's flag page a network address")
	}
	if sum := reply.GetCertificate(); len(sum) > 0 {
		con.Infof("browsers do not know its certificate, whose SHA-256 is\n  %s", fingerprint(sum))
		con.Hint("compare it before you accept the browser's warning; deploy/docs/install.md explains how to trust the certificate")
	}
	if show {
		return nil
	}
	if err := program.Browse(reply.GetUrl()); err != nil {
		con.Infof("no browser was opened: %v", err)
	}
	return nil
}

// tunnelCommand returns the command that makes a loopback link work on this machine, given the two ends of the connection to the
// coordinator. It returns "" for other links, and on the coordinator's own machine.
func tunnelCommand(link *url.URL, local, coordinator net.Addr) string {
	from, _ := local.(*net.TCPAddr)
	to, _ := coordinator.(*net.TCPAddr)
	isLoopback := link.Hostname() == "localhost" || net.ParseIP(link.Hostname()).IsLoopback()
	if !isLoopback || from == nil || to == nil || to.IP.IsLoopback() || to.IP.Equal(from.IP) {
		return ""
	}
	port := cmp.Or(link.Port(), map[string]string{"http": "80", "https": "443"}[link.Scheme])
	return fmt.Sprintf("ssh -L %s:%s %s", port, net.JoinHostPort(link.Hostname(), port), to.IP)
}

// fingerprint writes a digest as browsers do.
func fingerprint(sum []byte) string {
	return strings.ReplaceAll(fmt.Sprintf("% X", sum), " ", ":")
}
