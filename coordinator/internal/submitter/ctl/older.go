package ctl

import (
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

// noteOlderAgents warns if agents of the first release may run a WebAssembly job. Whether the program needs the paths
// that they lack cannot be seen from its module.
func (a *app) noteOlderAgents(m *manifest.Manifest, members []peer.Member) {
	older := 0
	for _, member := range members {
		if member.Role == peer.Agent && member.Revision == 0 {
			older++
		}
	}
	if older > 0 && !m.IsNative() && len(m.Features) == 0 {
		a.notify(notice.Warningf("%s may run this job without a writable working directory, /tmp or /dev/null", count(older, "older agent")).
			WithHint(`if the program needs them, add outputs: ["**"] to job.yaml, so that older agents skip the job`))
	}
}

// noteUnreportedEffects warns if agents may run a job whose files are collected, and report only the files' contents.
func (a *app) noteUnreportedEffects(m *manifest.Manifest, members []peer.Member) {
	older := slices.DeleteFunc(slices.Clone(members), func(member peer.Member) bool {
		return member.Role != peer.Agent || member.Revision >= peer.RevisionEffects || member.Revision == 0 // The last run no commands.
	})
	if len(older) > 0 && m.IsNative() {
		a.warnf("%s may run this job without reporting deleted files, empty folders and executable bits", count(len(older), "older agent"))
	}
}
