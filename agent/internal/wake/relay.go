package wake

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"idlegrid/jobs"
)

const (
	// Port is the UDP port of magic packets.
	Port = 9
	// A relay sends a packet for one PC at most every resendAfter/2, and for all PCs together at this rate. That also spreads the
	// inrush current of an office over some seconds.
	packetsPerSecond = 20
	packetBurst      = 50
)

// LAN is the local network, as far as magic packets need it.
type LAN interface {
	// Subnets returns the IPv4 subnets that this machine is attached to.
	Subnets() ([]netip.Prefix, error)
	Broadcast(to netip.AddrPort, packet []byte) error
}

// MagicPacket returns the payload that wakes the adapter with a MAC address.
func MagicPacket(mac net.HardwareAddr) []byte {
	return append(bytes.Repeat([]byte{0xff}, macBytes), bytes.Repeat(mac, 16)...)
}

// relay sends magic packets into this peer's own subnets, and into those that the operator has listed.
type relay struct {
	lan       LAN
	forwarded []netip.Prefix

	mu     sync.Mutex // guards the fields below
	limit  *rate.Limiter
	sentAt map[jobs.AgentID]time.Time
}

func newRelay(lan LAN, forwarded []netip.Prefix) *relay {
	return &relay{lan: lan, forwarded: forwarded, limit: rate.NewLimiter(packetsPerSecond, packetBurst), sentAt: map[jobs.AgentID]time.Time{}}
}

func (r *relay) reach() ([]netip.Prefix, error) {
	own, err := r.lan.Subnets()
	return slices.Concat(own, r.forwarded), err
}

// send broadcasts the packet for a PC. The destination comes from this peer's own subnets, never from the notice.
func (r *relay) send(pc *Notice, now time.Time) error {
	if !pc.wakeable(now) {
		return jobs.Errorf(jobs.Denied, "the PC %s may not be woken now", pc.Agent.Short())
	}
	subnets, err := r.reach()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(subnets, func(subnet netip.Prefix) bool { return subnet.Contains(pc.Address.Addr()) })
	if i < 0 {
		return jobs.Errorf(jobs.NotFound, "the PC %s is in no subnet of this peer", pc.Agent.Short())
	}
	if !r.allow(pc.Agent, now) {
		return jobs.Errorf(jobs.Exhausted, "this peer has just sent its share of magic packets")
	}
	return r.lan.Broadcast(netip.AddrPortFrom(broadcastAddress(subnets[i]), Port), MagicPacket(pc.Availability.MAC))
}

func (r *relay) allow(pc jobs.AgentID, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.sentAt, func(_ jobs.AgentID, at time.Time) bool { return now.Sub(at) >= resendAfter/2 })
	if _, recently := r.sentAt[pc]; recently || !r.limit.AllowN(now, 1) {
		return false
	}
	r.sentAt[pc] = now
	return true
}

func broadcastAddress(subnet netip.Prefix) netip.Addr {
	ip := subnet.Addr().As4()
	binary.BigEndian.PutUint32(ip[:], binary.BigEndian.Uint32(ip[:])|(1<<(32-subnet.Bits())-1))
	return netip.AddrFrom4(ip)
}

// SystemLAN is the LAN of this machine's network adapters.
type SystemLAN struct{}

// Subnets implements LAN.
func (SystemLAN) Subnets() (subnets []netip.Prefix, err error) {
	adapters, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for _, adapter := range adapters {
		if adapter.Flags&net.FlagUp == 0 || adapter.Flags&net.FlagBroadcast == 0 {
			continue
		}
		addresses, err := adapter.Addrs()
		if err != nil {
			return nil, err
		}
		for _, address := range addresses {
			if subnet, err := netip.ParsePrefix(address.String()); err == nil && subnet.Addr().Is4() {
				subnets = append(subnets, subnet.Masked())
			}
		}
	}
	return subnets, nil
}

// Broadcast implements LAN. Go allows broadcasts on all its UDP sockets.
func (SystemLAN) Broadcast(to netip.AddrPort, packet []byte) error {
	conn, err := net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return err
	}
	_, err = conn.Write(packet)
	return errors.Join(err, conn.Close())
}
