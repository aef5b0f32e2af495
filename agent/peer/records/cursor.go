package records

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"

	"idlegrid/jobs"
)

// firstSequence is the sequence of the records that were in the archive when the store was opened.
const firstSequence = 1

// Cursor is a position in the order in which one Store has added its records. It is valid until that Store is closed. Any other
// Store treats it like the zero value, which is the position before the first record.
type Cursor struct {
	epoch    uint64 // random, and chosen by Open
	sequence uint64 // of the last record before this position
}

// sequenceIn returns the sequence of the last record that c covers in the store whose current position is now.
func (c Cursor) sequenceIn(now Cursor) uint64 {
	if c.epoch != now.epoch {
		return 0
	}
	return c.sequence
}

// Since returns the IDs that were added to a scope after a cursor, in no particular order, and the cursor for the next call.
// It is not meant for archived jobs.
func (s *Store) Since(scope Scope, after Cursor) ([]jobs.Digest, Cursor) {
	scope.Unarchived = !scope.Reports
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.scopes[scope].after(after.sequenceIn(s.cursor)), s.cursor
}

// after returns the IDs with a higher sequence. The receiver may be nil.
func (s *scopeIDs) after(sequence uint64) (ids []jobs.Digest) {
	if s == nil || s.newest <= sequence {
		return nil
	}
	for id, added := range s.ids {
		if added > sequence {
			ids = append(ids, id)
		}
	}
	return ids
}

// cursorCodec encrypts the sequences that a Store gives to other machines. A plain one would show how many records the PC has
// written between two calls, and so whether it has worked.
type cursorCodec struct{ block cipher.Block }

// newCursorCodec returns a codec with a key of its own.
func newCursorCodec() (cursorCodec, error) {
	var key [16]byte
	if _, err := rand.Read(key[:]); err != nil {
		return cursorCodec{}, err
	}
	block, err := aes.NewCipher(key[:])
	return cursorCodec{block}, err
}

// encode returns one block, which has the sequence and eight zero bytes.
func (c cursorCodec) encode(sequence uint64) []byte {
	cursor := make([]byte, aes.BlockSize)
	binary.BigEndian.PutUint64(cursor, sequence)
	c.block.Encrypt(cursor, cursor)
	return cursor
}

// decode returns zero for a cursor that this codec has not encoded.
func (c cursorCodec) decode(cursor []byte) (sequence uint64) {
	if len(cursor) != aes.BlockSize {
		return 0
	}
	plain := make([]byte, aes.BlockSize)
	if c.block.Decrypt(plain, cursor); binary.BigEndian.Uint64(plain[8:]) != 0 {
		return 0
	}
	return binary.BigEndian.Uint64(plain)
}
