package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/agent/program"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

type setting struct {
	Key      string `json:"key"`
	Value    string `json:"value"`
	Layer    string `json:"layer"`
	File     string `json:"file,omitempty"`
	Line     uint32 `json:"line,omitempty"`
	Locked   bool   `json:"locked"`
	NoEffect string `json:"no_effect,omitempty"` // why the key has no effect on this PC
}

type policyShown struct {
	Settings []setting `json:"settings"`
	Warnings []string  `json:"warnings"`
	Wrong    string    `json:"wrong,omitempty"` // with the files; the settings are the last good ones
}

func newPolicy() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "policy",
		Short: "Show, check and set what the grid may do on this machine",
	}
	cmd.AddCommand(newPolicyShow(), newPolicySet(), newPolicyUnset(), newPolicyCheck())
	return cmd
}

func newPolicyShow() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show",
		Short:   "Show each value and its source",
		Example: "  gridagent policy show",
		Args:    cobra.NoArgs,
	}
	state, format := program.StateFlag(cmd, "agent"), program.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		r, err := callOwner(cmd.Context(), *state, gridv1.OwnerClient.Policy, &gridv1.PolicyRequest{})
		if err != nil {
			return err
		}
		p := &policyShown{Settings: []setting{}, Warnings: r.GetWarnings(), Wrong: r.GetWrong()}
		s := &program.Sheet{}
		if p.Wrong != "" {
			s.List("the policy has errors", strings.Split(p.Wrong, "\n"))
		}
		var rows, ineffective [][]string
		for _, v := range r.GetSettings() {
			p.Settings = append(p.Settings, setting{v.GetKey(), v.GetValue(), v.GetLayer(), v.GetFile(), v.GetLine(), v.GetLocked(), v.GetNoEffect()})
			rows = append(rows, []string{v.GetKey(), v.GetValue(), whereOf(v)})
			if v.GetNoEffect() != "" {
				ineffective = append(ineffective, []string{v.GetKey(), v.GetNoEffect()})
			}
		}
		if len(rows) == 0 && p.Wrong == "" {
			s.Line("policy", "none: a machine of class always-on has no owner")
		}
		s.Table([]string{"KEY", "VALUE", "FROM"}, rows)
		s.Table([]string{"NO EFFECT ON THIS PC", "REASON"}, ineffective)
		s.List("warnings", p.Warnings)
		return program.Show(cmd.OutOrStdout(), *format, p, s)
	}
	return cmd
}

// whereOf says who says a value, and where.
func whereOf(v *gridv1.OwnerSetting) string {
	where := v.GetLayer()
	if v.GetFile() != "" {
		where += ", " + policy.Position(v.GetFile(), int(v.GetLine()))
	}
	if v.GetLocked() {
		where += ", locked by IT"
	}
	return where
}

func newPolicySet() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set KEY VALUE",
		Short: "Set a value of the owner's policy",
		Long: "Set a key in the owner's policy, with immediate effect. Write the value as in a policy file. Any logged-in user\n" +
			"can set keys that IT has not locked, but cannot turn on native jobs. `gridagent policy show` lists all keys.\n" +
			"Exit codes: 0 set, 2 unknown key or invalid value, 3 the agent is not running, 1 locked key or another error.",
		Example:           "  gridagent policy set idle 10m\n  gridagent policy set hours '{mon-fri: 18:00-24:00}'",
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: completeKeys,
	}
	state := program.StateFlag(cmd, "agent")
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return setPolicy(cmd, *state, args[0], &args[1]) }
	return cmd
}

func newPolicyUnset() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "unset KEY",
		Short: "Remove a value from the owner's policy",
		Long: "Remove a key from the owner's policy, so that IT's value or the default applies again.\n" +
			"Exit codes: 0 removed, 2 unknown key, 3 the agent is not running, 1 another error.",
		Example:           "  gridagent policy unset idle",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeKeys,
	}
	state := program.StateFlag(cmd, "agent")
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return setPolicy(cmd, *state, args[0], nil) }
	return cmd
}

// setPolicy sets a key, or takes it out for nil, and says what counts then.
func setPolicy(cmd *cobra.Command, state, key string, value *string) error {
	reply, err := callOwner(cmd.Context(), state, gridv1.OwnerClient.SetPolicy, &gridv1.SetPolicyRequest{Key: key, Value: value})
	if jobs.KindOf(err) == jobs.Invalid && jobs.HintOf(err) == "" {
		return jobs.WithHint(err, "write it as in a policy file, in quotes: gridagent policy set --help has examples")
	}
	if jobs.KindOf(err) == jobs.Unsupported && jobs.HintOf(err) == "" { // The agent does not know how this user reaches it.
		pause := "gridagent pause"
		if cmd.Flags().Changed("state") {
			pause = program.InstallationOf("gridagent", state).Command("pause")
		}
		return jobs.WithHint(err, "an always-on agent works unless it is paused: %s", pause)
	}
	if err != nil {
		return err
	}
	if wrong := reply.GetWrong(); wrong != "" {
		return jobs.Errorf(jobs.Unavailable, "the change is saved but not in effect, because the policy has errors:\n%s", wrong)
	}
	v := reply.GetSetting()
	fmt.Fprintf(cmd.OutOrStdout(), "%s is %s (%s)\n", v.GetKey(), v.GetValue(), whereOf(v))
	if value != nil && v.GetNoEffect() != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s has no effect on this PC: %s\n", v.GetKey(), v.GetNoEffect())
	}
	return nil
}

// completeKeys offers the keys of a policy for the first argument.
func completeKeys(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return policy.Keys(), cobra.ShellCompDirectiveNoFileComp
}

func newPolicyCheck() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check FILE",
		Short: "Check a policy file",
		Long: "Report every error in a policy file, with line and column. The agent need not be running.\n" +
			"Exit codes: 0 valid, 2 invalid, 1 unreadable.",
		Example: "  gridagent policy check /etc/idlegrid/policy.yaml",
		Args:    cobra.ExactArgs(1),
	}
	layer := cmd.Flags().String("layer", string(policy.Machine), "whose file it is: machine, local or owner; only the machine's may lock keys")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		file := args[0]
		var p policy.Paths
		switch policy.Layer(*layer) {
		case policy.Machine:
			p.Machine = []string{file}
		case policy.Local:
			p.Local = file
		case policy.Owner:
			p.Owner = file
		default:
			return jobs.Errorf(jobs.Invalid, "--layer %.40s: expected machine, local or owner", *layer)
		}
		if filepath.Ext(file) != ".yaml" {
			return jobs.Errorf(jobs.Invalid, "%s: expected a file whose name ends in .yaml, the agent reads no others", file)
		}
		if _, err := os.Stat(file); err != nil {
			return jobs.Errorf(jobs.NotFound, "check a policy: %w", err)
		}
		loaded, err := policy.Load(p)
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s is a valid policy for the layer %s\n", file, *layer)
		if wake, _ := loaded.Setting("wake"); wake.Value == "true" && !loaded.Wake {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: wake has no effect on this PC: %v\n", policy.CheckWake(runtime.GOOS))
		}
		return nil
	}
	return cmd
}
