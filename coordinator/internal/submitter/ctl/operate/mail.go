package operate

import (
	"github.com/spf13/cobra"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// mailView is the output of gridctl mail.
type mailView struct {
	State   string `json:"state"` // on, off, no_address or no_relay
	Address string `json:"address"`
}

// NewMailCommand returns gridctl mail.
func NewMailCommand(con *console.Console, login *logins.Login) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "mail [on|off]",
		Short: "Show whether you get mails, or turn them on or off",
		Long: "The coordinator can mail you when the grid has held your job, when a job has ended and you have not fetched\n" +
			"it, and three days before unfetched results expire. mail shows whether this login gets such mails, and turns\n" +
			"them on or off. Only the operator can set the address. The coordinator must be running.",
		Example:   "  gridctl mail\n  gridctl mail off",
		ValidArgs: []string{"on", "off"},
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 || len(args) == 1 && args[0] != "on" && args[0] != "off" {
				return jobs.WithHint(jobs.Errorf(jobs.Invalid, "gridctl mail takes on, off or no argument"), "only the operator can set your address")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			var off *bool
			if len(args) == 1 {
				off = new(args[0] == "off")
			}
			return login.WithConn(cmd.Context(), func(g *connection.Conn) error {
				if g.Identity().Caller().Role != peer.Submitter {
					return jobs.WithHint(jobs.Errorf(jobs.Denied, "this login is an operator's, and only submitters get mails"),
						"gridcoordinator mail sets a submitter's address")
				}
				s, err := g.AskCoordinator(cmd.Context(), "mail", gridv1.NewMailClient, gridv1.MailClient.Subscription, &gridv1.MailSubscriptionRequest{Off: off})
				if err != nil {
					return err
				}
				return showMail(con, g.ID(), s)
			})
		},
	}
	cmdline.OutputFlag(cmd, &con.Format)
	return cmd
}

func showMail(con *console.Console, key jobs.KeyID, s *gridv1.MailSubscription) error {
	view, text, hint := mailView{State: "on", Address: s.GetAddress()}, "mails go to "+s.GetAddress(), ""
	switch {
	case s.GetOff():
		view.State, text = "off", "mails are off for this login"
	case !s.GetConfigured():
		view.State, text, hint = "no_relay", "this grid sends no mails", "ask the operator to set up mail; gridcoordinator mail --help explains how"
	case s.GetAddress() == "":
		view.State, text, hint = "no_address", "this login has no mail address", "ask the operator to run: gridcoordinator mail set "+key.Short()+" ADDRESS"
	}
	if err := con.Show(console.Data{Value: view, Rows: [][]string{{text}}, Names: []string{view.State}}); err != nil {
		return err
	}
	con.Hint(hint)
	return nil
}
