package program

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
)

func TestFlagsAcceptQuantities(t *testing.T) {
	root, cmd := &cobra.Command{}, &cobra.Command{}
	root.AddCommand(cmd)
	ttl, disk := cmd.Flags().Duration("ttl", 0, ""), cmd.Flags().Int("disk-gib", 20, "")
	help := cmd.Flags().FlagUsages()
	if AcceptQuantities(root); cmd.Flags().FlagUsages() != help {
		t.Errorf("the help changed to %s", cmd.Flags().FlagUsages())
	}
	if err := cmd.ParseFlags([]string{"--ttl=7d", "--disk-gib=0.5TB"}); err != nil || *ttl != 168*time.Hour || *disk != 512 {
		t.Errorf("got %v, %d, %v", *ttl, *disk, err)
	}
	for flag, want := range map[string]string{"--ttl=1:30": "1h30m or 1m30s", "--disk-gib=500MB": "whole number"} {
		if err := cmd.ParseFlags([]string{flag}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", flag, err)
		}
	}
}
