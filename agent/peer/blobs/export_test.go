package blobs

import (
	"context"
	"fmt"
	"path"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// What the tests, which are outside the package because blobstest imports it, need of its inside.
const (
	ChunkSize          = chunkSize
	MaxStall           = maxStall
	MinGrace           = minGrace
	NextAfter          = nextAfter
	MaxTransfers       = maxTransfers
	MaxCallerTransfers = maxCallerTransfers
	MaxStrikes         = maxStrikes
	MaxReaders         = maxReaders
	LargeBlob          = largeBlob
	StrikeTerm         = time.Hour
	MaxKeep            = maxKeep
)

// Ref writes the name of a claim's file and reads it again.
func Ref(c Claim, d jobs.Digest) (Claim, jobs.Digest, bool) {
	return parseRef(path.Base(refName(c, d)))
}

// RefName reads a name and writes it again.
func RefName(name string) (string, bool) {
	c, d, ok := parseRef(name)
	return path.Base(refName(c, d)), ok
}

// Header reads a header and writes it again.
func Header(p *gridv1.PutHeader, author jobs.KeyID) (*gridv1.PutHeader, Claim, error) {
	h, err := headerFromProto(p, author)
	return h.toProto(), h.claim, err
}

// NewRounds returns the join of rounds that run f.
func NewRounds(f func() error) (join func() error) { return newRounds(f).join }

// Crowd has a store think that it keeps n small packs of an author, of which there are no files.
func (s *Dir) Crowd(n int, author jobs.AgentID) {
	for i := range n {
		d := jobs.DigestOf(fmt.Append(nil, i))
		s.add(Claim{Job: jobs.JobID{1}, Kind: Pack, Author: author}, jobs.Blob{Digest: d, Size: 1}, time.Now())
	}
}

// Replicate is Place for exactly these members, of which need must take the blob.
func (c *Client) Replicate(ctx context.Context, claim Claim, b jobs.Blob, to []peer.Member, need int) ([]record.Envelope, error) {
	return c.placeBlob(ctx, header{claim: claim, blob: b}, c.giveTo, goal{ranked: to, copies: len(to), need: need, grace: usualGrace})
}
