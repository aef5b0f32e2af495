package outbox

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

const (
	// maxPartAge is how long finished units wait for the rest of their bundle.
	maxPartAge = steward.MaxReportWait
	// maxReportBytes bounds the estimated size of a report's results. It is below record.MaxPayload, and above the size of
	// the largest bundle without failure messages.
	maxReportBytes = 3 << 19
	// A unit takes at most unitBytes in a report, plus its texts, plus originBytes for each run that it resumed from.
	unitBytes   = 64
	originBytes = 48
	// minShared is the size from which an encoded outcome refers to the result's bytes. A smaller one takes less memory as a copy.
	minShared = 16 << 10
)

// Outcome is a unit's encoded outcome. A large one is in a temporary file, which the outbox removes.
type Outcome struct {
	content record.Content
	digest  jobs.Digest
	file    *executor.SpooledOutcome // nil: the outcome is in memory
}

// Encode encodes the outcome of a run. It reads all of a large outcome, so the worker's goroutine must not call it for one.
func Encode(r *executor.Result) (Outcome, error) {
	content := r.Data().Encoded()
	if content.Size < minShared && r.Spooled == nil {
		return inMemory(r.Outcome.Encode()), nil
	}
	blob, err := content.Blob()
	if err != nil {
		return Outcome{}, fmt.Errorf("read a unit's output: %w", err)
	}
	return Outcome{content: content, digest: blob.Digest, file: r.Spooled}, nil
}

// EmptyOutcome returns the outcome of a unit that wrote nothing.
func EmptyOutcome() Outcome { return inMemory((&record.Outcome{}).Encode()) }

func inMemory(encoded []byte) Outcome {
	return Outcome{content: record.BytesContent(encoded), digest: jobs.DigestOf(encoded)}
}

// Size returns the outcome's size in bytes.
func (o Outcome) Size() int { return int(o.content.Size) }

// part holds results of one lease that go into the same report.
type part struct {
	shard   *Shard
	bundle  *lease.Bundle
	results []Result

	bytes       int // of the outcomes, as counted in the backlog
	reportBytes int // estimated

	pack storedPack // of the last batch that began with this part

	openedAt      time.Time
	firstFailedAt time.Time // when it could first not be stored
}

func (p *part) add(r Result) {
	if p.reportBytes+len(r.Report.Failure.Text) > maxReportBytes-manifest.MaxBundle*unitBytes {
		r.Report.Failure.Text = "" // So many of the bundle's units failed that their messages do not fit into one report.
	}
	p.results = append(p.results, r)
	p.bytes += r.Outcome.Size()
	p.reportBytes += unitBytes + len(r.Report.Failure.Text) + len(r.Report.Lineage)*originBytes
}

func (p *part) sort() {
	slices.SortFunc(p.results, func(a, b Result) int { return cmp.Compare(a.Report.Unit, b.Report.Unit) })
}

// releaseOutcomes frees the memory and the files of outcomes that are packed or no longer needed.
func (p *part) releaseOutcomes() {
	for i := range p.results {
		p.results[i].Outcome.file.Release()
		p.results[i].Outcome = Outcome{}
	}
}
