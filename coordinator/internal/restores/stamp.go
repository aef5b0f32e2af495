package restores

import (
	"crypto/ed25519"
	"encoding/binary"
	"encoding/json"
	"slices"

	"idlegrid/agent/peer/node"
	"idlegrid/jobs"
)

// A stamp consists of its serial number (big endian, so that a later stamp compares greater), the notes of the parts as a JSON
// object, and a signature. The serial number is the time in nanoseconds since 1970, or more if the clock has gone back.
const (
	serialBytes = 8
	// stampContext keeps a stamp's signature from being taken for another.
	stampContext = "idlegrid stamp v1\x00"
)

func signStamp(key ed25519.PrivateKey, serial int64, notes map[string][]byte) ([]byte, error) {
	text, err := json.Marshal(notes)
	if err != nil {
		return nil, err
	}
	body := append(binary.BigEndian.AppendUint64(nil, uint64(serial)), text...)
	if len(body)+ed25519.SignatureSize > node.MaxStamp {
		return nil, jobs.Errorf(jobs.Exhausted, "the notes of a stamp have %d bytes, which is too many", len(text))
	}
	return append(body, ed25519.Sign(key, slices.Concat([]byte(stampContext), body))...), nil
}

// serialOf returns a stamp's serial number without verifying it, or zero if it is too short to be a stamp.
func serialOf(stamp []byte) int64 {
	if len(stamp) < serialBytes+ed25519.SignatureSize {
		return 0
	}
	return int64(binary.BigEndian.Uint64(stamp))
}

// notesOf verifies a stamp that has a serial number, and returns its notes.
func notesOf(key ed25519.PrivateKey, stamp []byte) (notes map[string][]byte, err error) {
	end := len(stamp) - ed25519.SignatureSize
	if !ed25519.Verify(key.Public().(ed25519.PublicKey), slices.Concat([]byte(stampContext), stamp[:end]), stamp[end:]) {
		return nil, jobs.Errorf(jobs.Denied, "the stamp is not signed by this coordinator")
	}
	return notes, json.Unmarshal(stamp[serialBytes:end], &notes)
}
