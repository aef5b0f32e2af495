package record

import (
	"crypto/ed25519"
	"encoding/binary"
	"slices"
	"sync"

	"idlegrid/jobs"
)

// validSignatures remembers recent valid signatures, because a receipt is verified whenever the holders of its pack are looked
// up. Validity depends only on the bytes, so an entry never becomes wrong. A new entry replaces the one in its slot.
var validSignatures struct {
	sync.Mutex
	slots [4096]jobs.Digest
}

// isValidFor is ed25519.Verify with a cache.
func (s Signature) isValidFor(message []byte) bool {
	// The fixed sizes keep the concatenation below unambiguous.
	if len(s.Key) != ed25519.PublicKeySize || len(s.Sig) != ed25519.SignatureSize {
		return false
	}
	digest := jobs.DigestOf(message)
	entry := jobs.DigestOf(slices.Concat(digest[:], []byte(s.Key), s.Sig))
	slot := &validSignatures.slots[int(binary.BigEndian.Uint16(entry[:]))%len(validSignatures.slots)]
	validSignatures.Lock()
	known := *slot == entry
	validSignatures.Unlock()
	if known {
		return true
	}
	if !ed25519.Verify(s.Key, message, s.Sig) {
		return false
	}
	validSignatures.Lock()
	defer validSignatures.Unlock()
	*slot = entry
	return true
}
