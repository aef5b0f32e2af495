package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/admission"
	"idlegrid/coordinator/internal/mailrelay"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// mailTestTimeout is longer than the coordinator waits for the relay.
const mailTestTimeout = time.Minute

func newMail() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "mail",
		Short: "Set submitters' mail addresses, and test the relay",
		Long: "The coordinator can mail submitters about jobs that are held, unfetched or about to expire. Name the office's\n" +
			"relay in coordinator.yaml:\n\n" +
			"  mail:\n" +
			"    server: smtp.example.com:587\n" +
			"    from: grid@example.com\n\n" +
			"Optional keys there are user with password_file, ca_file for a private certificate authority, and tls (verify,\n" +
			"optional or off). Then send a test mail, restart the coordinator, and set the addresses.",
		Example: "  gridcoordinator mail test it@example.com\n  gridcoordinator mail set --owner alice alice@example.com",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	program.StateFlag(cmd, "coordinator") // for needGrid
	cmd.AddCommand(newMailSet(), newMailTest())
	return cmd
}

func newMailSet() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set [KEY] ADDRESS",
		Short: "Change the mail address of a submitter's login",
		Long: "Change the mail address of a submitter's login. KEY is at least six digits of an ID from gridcoordinator keys,\n" +
			"which shows the addresses with -o wide. The address none removes it. The coordinator must be running.",
		Example: "  gridcoordinator mail set 3fa94c21 alice@example.com\n  gridcoordinator mail set --owner alice none",
	}
	state := program.StateFlag(cmd, "coordinator")
	owner := cmd.Flags().String("owner", "", "change all current logins of this person, in place of KEY")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		req, err := addressRequest(*owner, args)
		if err != nil {
			return err
		}
		reply, err := callCoordinator(cmd.Context(), *state, tokenTimeout, gridv1.NewMailClient, gridv1.MailClient.SetAddress, req)
		if err != nil {
			return err
		}
		for _, k := range reply.GetKeys() {
			e := k.GetEntry()
			result := "gets mails at " + e.GetMail()
			if e.GetMail() == "" {
				result = "has no mail address"
			} else if e.GetMailOff() {
				result = "has the address " + e.GetMail() + ", but has turned the mails off"
			}
			fmt.Fprintln(cmd.OutOrStdout(), describeKey(k.GetId(), e.GetRole(), e.GetOwner()), result)
		}
		if req.GetAddress() != "" {
			noteMissingRelay(cmd, *state)
		}
		return nil
	}
	return cmd
}

func addressRequest(owner string, args []string) (req *gridv1.MailAddressRequest, err error) {
	req = &gridv1.MailAddressRequest{Owner: owner}
	switch {
	case owner == "" && len(args) == 2:
		if req.Key, err = args[0], checkKeyDigits(args[0]); err != nil {
			err = jobs.WithHint(err, "name a person with --owner; `gridcoordinator keys` lists owners and keys")
		}
	case owner == "" || len(args) != 1:
		err = jobs.WithHint(jobs.Errorf(jobs.Invalid, "expected a key or --owner, and one address"), "gridcoordinator mail set --owner alice alice@example.com")
	}
	if err == nil && args[len(args)-1] != "none" {
		req.Address, err = mailrelay.ParseAddress(args[len(args)-1])
	}
	return req, err
}

// noteMissingRelay prints a note if coordinator.yaml has no relay, so that an address has no effect yet.
func noteMissingRelay(cmd *cobra.Command, state string) {
	dir, err := openState(state)
	if err == nil {
		var config admission.Config
		if config, err = admission.LoadConfig(dir); err == nil && !config.Mail.IsSet() {
			err = fmt.Errorf("%s has no key mail", admission.ConfigFile)
		}
		err = errors.Join(err, closeState(dir))
	}
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: mails need a relay, which `gridcoordinator mail --help` explains: %v\n", err)
	}
}

func newMailTest() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "test ADDRESS",
		Short: "Send a test mail",
		Long: "Send a test mail, and explain a failure. The running coordinator sends it, with the settings that coordinator.yaml\n" +
			"has now, so you can correct them without a restart.",
		Example: "  gridcoordinator mail test it@example.com",
		Args:    cobra.ExactArgs(1),
	}
	state := program.StateFlag(cmd, "coordinator")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		address, err := mailrelay.ParseAddress(args[0])
		if err != nil {
			return err
		}
		req := &gridv1.TestMailRequest{Address: address}
		reply, err := callCoordinator(cmd.Context(), *state, mailTestTimeout, gridv1.NewMailClient, gridv1.MailClient.SendTest, req)
		if err != nil {
			return err
		}
		if reply.GetProblem() != "" {
			return jobs.WithHint(fmt.Errorf("the test mail was not sent: %s", reply.GetProblem()), "%s", reply.GetHint())
		}
		fmt.Fprintf(cmd.OutOrStdout(), "the relay %s has accepted a test mail for %s\n", reply.GetServer(), address)
		if reply.GetNeedsRestart() {
			fmt.Fprintf(cmd.OutOrStdout(), "to use these settings for jobs, %s\n", program.InstallationOf("gridcoordinator", *state).HowToRestart())
		}
		return nil
	}
	return cmd
}
