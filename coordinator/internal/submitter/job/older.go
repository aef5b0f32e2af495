package job

import (
	"idlegrid/agent/peer"
	"idlegrid/agent/program"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

// warnOfOlderAgents warns if agents of the first release may run a WebAssembly job. Whether the program needs the paths
// that they lack cannot be seen from its module.
func warnOfOlderAgents(m *manifest.Manifest, members []peer.Member, notify func(notice.Notice)) {
	older := 0
	for _, member := range members {
		if member.Role == peer.Agent && member.Revision == 0 {
			older++
		}
	}
	if older > 0 && !m.IsNative() && len(m.Features) == 0 {
		notify(notice.Warningf("%s may run this job without a writable working directory, /tmp or /dev/null", program.Count(older, "older agent")).
			WithHint(`if the program needs them, add outputs: ["**"] to job.yaml, so that older agents skip the job`))
	}
}
