package progress

import (
	"fmt"

	"idlegrid/agent/peer/records"
	"idlegrid/agent/program"
	"idlegrid/jobs/record"
)

// maxErrorLine limits the error in Undecided.Summary, in bytes.
const maxErrorLine = 200

// Undecided describes a job whose failures do not count yet, because the few PCs that have tried it may be broken.
type Undecided struct {
	Waits bool `json:"awaits_other_agents"`
	// Error is the latest failure, followed by the end of the unit's output. It is empty if the steward has none.
	Error string `json:"error,omitempty"`
}

// undecided describes the first shard that waits for other agents.
func (t *Tracker) undecided(job records.Job, shards []standing) Undecided {
	for _, shard := range shards {
		if !shard.reply.GetAwaitsOtherAgents() {
			continue
		}
		failure, err := record.FailureFromProto(shard.reply.GetFailureSample().GetFailure())
		if err != nil {
			return Undecided{Waits: true, Error: fmt.Sprintf("cannot read the steward's sample of the failures: %v", err)}
		}
		if !failure.Failed() {
			return Undecided{Waits: true}
		}
		if job.Manifest.IsEncrypted() {
			key, _ := t.jobs.KeyOf(job) // Without the key, as for an operator, the text is replaced.
			failure.Text = key.DecryptText(failure.Text)
		}
		return Undecided{Waits: true, Error: failure.String()}
	}
	return Undecided{}
}

// Summary explains the wait in one line, with the first line of the error.
func (u Undecided) Summary() string {
	const text = "units failed on the one or two PCs that tried them, so they wait for other PCs that are off, asleep or in use"
	if u.Error == "" {
		return text
	}
	return fmt.Sprintf("%s (%s)", text, program.Brief(u.Error, maxErrorLine))
}
