package service

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

const defaultFirewallProfiles = "domain,private"

// Firewall is the scope of a service's inbound rule in Windows Firewall. Both fields are lists with commas. An empty field keeps
// the value of the last installation.
type Firewall struct {
	Profiles string // domain, private or public; the default is the first two
	Remote   string // addresses, subnets and localsubnet, or any, which is the default
}

// resolve validates the scope and fills in its empty fields. Remote stays empty unless the administrator has set it.
func (f Firewall) resolve(installed Firewall) (Firewall, error) {
	profiles := splitList(cmp.Or(f.Profiles, installed.Profiles, defaultFirewallProfiles))
	for _, profile := range profiles {
		if !slices.Contains([]string{"domain", "private", "public"}, profile) {
			return f, jobs.Errorf(jobs.Invalid, "firewall profile %.40q: expected domain, private or public", profile)
		}
	}
	f.Profiles = strings.Join(slices.Compact(slices.Sorted(slices.Values(profiles))), ",")
	if f.Remote = cmp.Or(f.Remote, installed.Remote); f.Remote == "" {
		if slices.Contains(profiles, "public") {
			return f, jobs.WithHint(jobs.Errorf(jobs.Invalid, "the firewall profile public also applies in hotels and cafés, so it needs remote subnets"),
				"name the office's subnets, such as 10.0.0.0/8, or any, with --firewall-remote or the MSI property FIREWALL_REMOTE")
		}
		return f, nil
	}
	remote := splitList(f.Remote)
	for _, item := range remote {
		if !isRemoteAddress(item) && (item != "any" || len(remote) > 1) {
			return f, jobs.Errorf(jobs.Invalid, "firewall remote address %.60q: expected an IP address, a subnet such as 10.1.0.0/16, localsubnet, or only any", item)
		}
	}
	f.Remote = strings.Join(remote, ",")
	return f, nil
}

// remoteAddresses returns the rule's value for netsh's remoteip.
func (f Firewall) remoteAddresses() string { return cmp.Or(f.Remote, "any") }

func isRemoteAddress(text string) bool {
	if subnet, err := netip.ParsePrefix(text); err == nil {
		return subnet == subnet.Masked() && subnet.Bits() > 0
	}
	address, err := netip.ParseAddr(text)
	return text == "localsubnet" || err == nil && address.Zone() == "" && !address.IsUnspecified()
}

func splitList(text string) []string {
	return lists.Map(strings.Split(strings.ToLower(text), ","), strings.TrimSpace)
}
