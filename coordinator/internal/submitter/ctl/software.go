package ctl

import (
	"context"
	"slices"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/jobs/tools"
)

// countOnGrid returns a draft.Options.CountPrograms, which connects only if it is called.
func countOnGrid(ctx context.Context, login *Login) func(string, []string) (map[string]tools.Count, error) {
	return func(group string, programs []string) (counts map[string]tools.Count, err error) {
		err = login.withGrid(ctx, func(g *gridclient.Client) (err error) {
			counts, err = g.CountPrograms(ctx, group, programs)
			return err
		})
		return counts, err
	}
}

// countHere treats this machine as the only PC.
func countHere(_ string, programs []string) (map[string]tools.Count, error) {
	counts, installed := map[string]tools.Count{}, tools.Installed()
	for _, name := range programs {
		if counts[name] = (tools.Count{Lack: 1}); slices.Contains(installed, name) {
			counts[name] = tools.Count{Have: 1}
		}
	}
	return counts, nil
}
