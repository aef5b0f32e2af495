package job

import (
	"strings"
	"testing"

	"idlegrid/agent/peer"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

func TestWarnOfOlderAgents(t *testing.T) {
	mixed := []peer.Member{{Role: peer.Agent}, {Role: peer.Agent, Revision: peer.Revision}, {Role: peer.Coordinator}}
	for name, c := range map[string]struct {
		job     manifest.Manifest
		members []peer.Member
		want    string
	}{
		"plain":    {manifest.Manifest{}, mixed, "warning: 1 older agent"},
		"upgraded": {manifest.Manifest{}, mixed[1:], ""},
		"feature":  {manifest.Manifest{Features: []string{"outputs"}}, mixed, ""},
		"native":   {manifest.Manifest{Runtime: manifest.RuntimeNative}, mixed, ""},
	} {
		var stderr strings.Builder
		warnOfOlderAgents(&c.job, c.members, func(n notice.Notice) { stderr.WriteString(n.String()) })
		if got, _, _ := strings.Cut(stderr.String(), " may run"); got != c.want {
			t.Errorf("%s: got %q", name, stderr.String())
		}
	}
}
