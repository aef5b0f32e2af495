package ctl

import (
	"github.com/spf13/cobra"

	"idlegrid/agent/program"
)

func newVersionCommand(con *Console) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Show gridctl's version",
		Long: "version shows gridctl's version and commit, its protocol version and its WebAssembly runtime. It does not\n" +
			"contact the grid.",
		Example: "  gridctl version\n  gridctl version -o json",
		Args:    nothing,
		RunE: func(*cobra.Command, []string) error {
			v := program.VersionOf("gridctl")
			return con.show(data{value: v, rows: v.Rows(), names: []string{v.Version}})
		},
	}
	outputFlag(cmd, &con.format)
	return cmd
}
