package worker

import (
	"fmt"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// encodedOutcome is a unit's outcome on its way into a pack. A large one is in a temporary file, which must be released.
type encodedOutcome struct {
	content record.Content
	digest  jobs.Digest
	file    *executor.SpooledOutcome // nil: it is in memory
}

func (o encodedOutcome) size() int { return int(o.content.Size) }

func outcomeInMemory(encoded []byte) encodedOutcome {
	return encodedOutcome{content: record.BytesContent(encoded), digest: jobs.DigestOf(encoded)}
}

// encodeOutcome reads all of a large outcome, so the worker's loop must not call it.
func encodeOutcome(r *executor.Result) (encodedOutcome, error) {
	if r.Spooled == nil {
		return outcomeInMemory(r.Outcome.Encode()), nil
	}
	content := r.Data().Encoded()
	blob, err := content.Blob()
	if err != nil {
		return encodedOutcome{}, fmt.Errorf("read a unit's output: %w", err)
	}
	return encodedOutcome{content: content, digest: blob.Digest, file: r.Spooled}, nil
}

// releaseOutcomes frees the memory and the files of outcomes that are packed or no longer wanted.
func (p *part) releaseOutcomes() {
	for _, f := range p.files {
		f.Release()
	}
	p.packed, p.files = nil, nil
}
