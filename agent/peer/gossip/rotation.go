package gossip

import (
	"crypto/aes"
	"crypto/cipher"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"

	"idlegrid/jobs"
)

const (
	// sealedMarker starts a sealed packet. memberlist's packets start with 0 or 1.
	sealedMarker = 0xe1
	// rememberDeparted is how long a member's epoch is kept after it has left, so that it can still refute a false death.
	rememberDeparted = 10 * time.Minute
)

// PacketKey is the gossip key that changes with each revocation. The zero value changes no packet.
//
// Options.Secrets cannot change, because agents of the first release never learn new ones. The packet key is therefore a
// second layer of encryption around UDP packets. Members announce its epoch, and the layer is omitted only for the address of
// a member with another epoch. Streams do not need it, because TLS rejects revoked keys. A machine with an outdated packet
// key can thus always join, and a revoked one cannot.
type PacketKey struct {
	Epoch  uint32 `json:"epoch"`
	Secret []byte `json:"secret"`
}

func (k PacketKey) aead() (cipher.AEAD, error) {
	if len(k.Secret) != keySize {
		return nil, jobs.Errorf(jobs.Invalid, "gossip packet key of %d bytes, expected %d", len(k.Secret), keySize)
	}
	block, err := aes.NewCipher(k.Secret)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// Seal encrypts a packet.
func (k PacketKey) Seal(packet []byte) ([]byte, error) {
	if k.Epoch == 0 {
		return packet, nil
	}
	gcm, err := k.aead()
	if err != nil {
		return nil, err
	}
	return gcm.Seal([]byte{sealedMarker}, nil, packet, nil), nil //nolint:gosec // It makes its own nonce.
}

// Open reverses Seal.
func (k PacketKey) Open(packet []byte) ([]byte, error) {
	if sealed := isSealed(packet); sealed != (k.Epoch > 0) {
		return nil, jobs.Errorf(jobs.Denied, "the packet was sent with another gossip key")
	} else if !sealed {
		return packet, nil
	}
	gcm, err := k.aead()
	if err != nil {
		return nil, err
	}
	return gcm.Open(nil, nil, packet[1:], nil)
}

func isSealed(packet []byte) bool { return len(packet) > 0 && packet[0] == sealedMarker }

// validate checks the size of a key that is in use.
func (k PacketKey) validate() error {
	_, err := k.Seal(nil)
	return err
}

// PacketKey returns the packet key in use.
func (g *Gossip) PacketKey() PacketKey { return *g.packetKey.Load() }

// Rotate switches to a packet key and announces its epoch. It ignores a key that is not newer than the current one.
func (g *Gossip) Rotate(key PacketKey) error {
	if err := key.validate(); err != nil {
		return err
	}
	return g.Update(func(s *State) {
		if key.Epoch > s.epoch {
			s.epoch = key.Epoch
			g.packetKey.Store(&key)
		}
	})
}

// keyFor returns the packet key for an address: the current one, or none if the member there has another.
func (g *Gossip) keyFor(addr netip.AddrPort) PacketKey {
	key := g.PacketKey()
	if key.Epoch == 0 {
		return key
	}
	if m, known := g.epochs.at(addr); known && m.epoch != key.Epoch && g.revoked(m.id) == nil {
		return PacketKey{}
	}
	return key
}

// openPacket removes the outer layer of a received packet, or rejects the packet.
func (g *Gossip) openPacket(packet []byte, from net.Addr) ([]byte, error) {
	if udp, ok := from.(*net.UDPAddr); ok && !isSealed(packet) {
		addr := udp.AddrPort()
		return g.keyFor(netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())).Open(packet)
	}
	return g.PacketKey().Open(packet)
}

// epochs maps members' addresses to the epochs that they announce.
type epochs struct {
	mu      sync.Mutex
	members map[string]memberEpoch
}

type memberEpoch struct {
	id    jobs.AgentID
	boot  uint64
	epoch uint32
	left  time.Time // zero: it is a member
}

func (m memberEpoch) expired() bool { return !m.left.IsZero() && time.Since(m.left) > rememberDeparted }

func (e *epochs) at(addr netip.AddrPort) (memberEpoch, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	m, known := e.members[addr.String()]
	return m, known && !m.expired()
}

func (e *epochs) joined(s seat) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.members == nil {
		e.members = map[string]memberEpoch{}
	}
	e.members[s.member.Address] = memberEpoch{id: s.member.ID, boot: s.boot, epoch: s.epoch}
}

func (e *epochs) departed(id jobs.AgentID, boot uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.members, func(_ string, m memberEpoch) bool { return m.expired() })
	for address, m := range e.members {
		if m.id == id && m.boot == boot {
			m.left = time.Now()
			e.members[address] = m
		}
	}
}
