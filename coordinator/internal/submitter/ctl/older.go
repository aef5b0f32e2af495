package ctl

import (
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/program"
	"idlegrid/jobs/manifest"
)

// noteUnreportedEffects warns if agents may run a job whose files are collected, and report only the files' contents.
func noteUnreportedEffects(con *Console, m *manifest.Manifest, members []peer.Member) {
	older := slices.DeleteFunc(slices.Clone(members), func(member peer.Member) bool {
		return member.Role != peer.Agent || member.Revision >= peer.RevisionEffects || member.Revision == 0 // The last run no commands.
	})
	if len(older) > 0 && m.IsNative() {
		con.warnf("%s may run this job without reporting deleted files, empty folders and executable bits", program.Count(len(older), "older agent"))
	}
}
