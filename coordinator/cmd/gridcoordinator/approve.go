package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	gridv1 "idlegrid/proto/grid/v1"
)

func newApprove() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "approve KEY...",
		Short: "Let a machine or person renew its certificate again",
		Long: "Readmit keys that gridcoordinator keys shows as lapsed, unregistered or left-unrevoked. Check their role and owner\n" +
			"there first. KEY is at least six digits of an ID. Revoked keys cannot be approved. The coordinator must be running.",
		Example: "  gridcoordinator approve 3fa94c21",
		Args:    cobra.MinimumNArgs(1),
	}
	state := program.StateFlag(cmd, "coordinator")
	cmd.RunE = func(cmd *cobra.Command, keys []string) error {
		for _, key := range keys {
			if err := checkKeyDigits(key); err != nil {
				return err
			}
		}
		for _, key := range keys {
			k, err := callTokens(cmd.Context(), *state, gridv1.TokensClient.Approve, &gridv1.ApproveRequest{Key: key})
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), "approved", describeKey(k.GetId(), k.GetEntry().GetRole(), k.GetEntry().GetOwner()))
		}
		return nil
	}
	return cmd
}
