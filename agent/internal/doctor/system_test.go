package doctor

import (
	"errors"
	"strings"
	"testing"

	"idlegrid/agent/program"
)

func expectFinding(t *testing.T, f *Finding, result string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if f.GetResult() != result || !strings.Contains(f.GetDetail()+"\n"+f.GetRemedy(), part) {
			t.Errorf("got %v, want %s with %q", f, result, part)
		}
	}
}

func TestFirewall(t *testing.T) {
	installation := program.InstallationOf("gridagent", "state")
	installation.Service.Args = []string{"--cores", "2"}
	of := func(s firewallState) *Finding { return checkFirewall(s, nil, installation) }
	const usual = domainProfile | privateProfile
	expectFinding(t, of(firewallState{domainProfile, domainProfile, usual, "*"}), OK, "active profile: domain;", "any address")
	expectFinding(t, of(firewallState{publicProfile, publicProfile, 0x7fffffff, "LocalSubnet"}), OK, "allows LocalSubnet")
	expectFinding(t, of(firewallState{publicProfile, 0, 0, ""}), OK, "active profile: public; Windows Firewall is off")
	expectFinding(t, of(firewallState{privateProfile, privateProfile, 0, ""}), Warning, "--firewall-profiles domain,private -- --cores 2")
	expectFinding(t, of(firewallState{domainProfile | publicProfile, domainProfile | publicProfile, usual, "*"}), Warning,
		"active profile: domain,public; the agent's rule does not cover public", "--firewall-profiles domain,private,public --firewall-remote SUBNETS")
	expectFinding(t, checkFirewall(firewallState{}, errors.New("stopped"), installation), Skipped, "stopped")
}

func TestAppControl(t *testing.T) {
	const kernelOnly = 0x1
	of := func(options uint32, smart uint64) *Finding {
		return checkAppControl(appControlState{kernelOnly | options, smart}, nil, "state")
	}
	expectFinding(t, of(0, 0), OK, "neither")
	expectFinding(t, of(userModeIntegrity, smartAppControlOn), Warning, "Smart App Control is on", "no exceptions")
	expectFinding(t, of(userModeIntegrity, 0), Warning, "is enforced", "file path rule for state")
	expectFinding(t, of(userModeIntegrity|userModeIntegrityAudit, 0), OK, "only audits")
	expectFinding(t, of(userModeIntegrity|userModeIntegrityAudit, smartAppControlEvaluation), OK, "evaluation")
	expectFinding(t, checkAppControl(appControlState{}, errors.New("denied"), "state"), Skipped, "denied")
}

func TestPolicyNamesKeysWithoutEffect(t *testing.T) {
	expectFinding(t, checkPolicy(nil, map[string]string{"metered": "unknown", "max_temperature": "no sensor"}), OK,
		"valid; no effect on this PC: max_temperature (no sensor), metered (unknown)")
	expectFinding(t, checkPolicy(errors.New("idle: is empty"), nil), Fault, "idle: is empty")
}

func TestRemediesNameTheRestartCommand(t *testing.T) {
	installation := program.InstallationOf("gridagent", "state")
	cause := errors.New("broken")
	for f, want := range map[*Finding]bool{
		clock.failed(cause, setClock):        true,
		checkSandbox(true, cause, false, ""): true,
		checkSandbox(true, nil, false, ""):   false,
		clock.ok("right"):                    false,
		checkDisk(0, cause):                  false,
	} {
		if got := addRestartCommand(f, installation); strings.HasSuffix(got, "gridagent run --state state") != want {
			t.Errorf("%v: got %q", f, got)
		}
	}
}
