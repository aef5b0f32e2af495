package records

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"maps"

	"idlegrid/agent/peer/records/internal/archive"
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
func (s *Store) Since(scope Scope, after Cursor) (ids []jobs.Digest, next Cursor) {
	s.unarchived.withScope(scope, func(listed *scopeIDs) {
		next = Cursor{s.unarchived.epoch, s.unarchived.sequence}
		ids = listed.after(after.sequenceIn(next))
	})
	return ids, next
}

// archiveSequences has one sequence for all archived jobs of a submitter: that of their newest manifest or statement. It is replaced
// and never modified.
type archiveSequences map[jobs.KeyID]uint64

func (s archiveSequences) of(submitter jobs.KeyID) uint64 { return max(firstSequence, s[submitter]) }

func (s archiveSequences) newest(of archive.Submitters) uint64 {
	newest := uint64(firstSequence)
	for submitter, sequence := range s {
		if of.Includes(submitter) {
			newest = max(newest, sequence)
		}
	}
	return newest
}

// raised returns a copy in which a submitter has at least a sequence.
func (s archiveSequences) raised(submitter jobs.KeyID, sequence uint64) archiveSequences {
	raised := maps.Clone(s)
	raised[submitter] = max(s[submitter], sequence)
	return raised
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
