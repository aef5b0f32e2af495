package ctl

import (
	"io"

	"github.com/spf13/cobra"

	"idlegrid/jobs/manifest"
)

func newSchemaCommand(con *Console) *cobra.Command {
	return &cobra.Command{
		Use:     "schema",
		Short:   "Print the JSON Schema of job.yaml",
		Long:    "schema prints a JSON Schema with which editors complete and check a job.yaml. validate also checks its files.",
		Example: "  gridctl schema > job.schema.json",
		Args:    nothing,
		RunE: func(*cobra.Command, []string) error {
			_, err := io.WriteString(con.stdout, manifest.Schema())
			return err
		},
	}
}
