//go:build !windows

package main

import "github.com/spf13/cobra"

// installerCommands returns nothing: only Windows has the MSI.
func installerCommands() []*cobra.Command { return nil }
