package gossip

import (
	"fmt"
	"net"
	"net/netip"
)

// Ping exchanges one UDP packet with the member at an address. Unlike the regular probes, it does not fall back to TCP.
func (g *Gossip) Ping(address string) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	if _, err := g.list.Ping("", net.UDPAddrFromAddrPort(to)); err != nil {
		return fmt.Errorf("ping %s: %w", address, err)
	}
	return nil
}
