package service

import (
	"context"
	"io"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// openFirewall allows inbound connections to the program, on whichever port it is configured to use. A failure is only a
// warning, because another firewall product may be in charge.
func (s Service) openFirewall(ctx context.Context, to io.Writer) {
	s.closeFirewall(ctx, to)
	if err := s.firewallRule(ctx, "add", "dir=in", "action=allow", "profile=domain,private", "program="+s.Program); err != nil {
		say(to, "warning: cannot add a firewall rule; allow inbound TCP and UDP for %s yourself: %v", s.Program, err)
		return
	}
	say(to, "firewall rule %q, for domain and private networks", s.Display)
}

func (s Service) closeFirewall(ctx context.Context, to io.Writer) {
	if exists := s.firewallRule(ctx, "show") == nil; !exists {
		return
	}
	if err := s.firewallRule(ctx, "delete"); err != nil {
		say(to, "warning: cannot delete the firewall rule: %v", err)
	}
}

func (s Service) firewallRule(ctx context.Context, action string, settings ...string) error {
	system, err := windows.GetSystemDirectory()
	if err != nil {
		return err
	}
	args := append([]string{"advfirewall", "firewall", action, "rule", "name=" + s.Display}, settings...)
	_, err = call(ctx, filepath.Join(system, "netsh.exe"), args...)
	return err
}
