package outbox

import (
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/ledger"
)

// undecryptableText is the failure message of a confidential job's units if this agent has no key to encrypt the real one.
const undecryptableText = "the agent cannot decrypt the job; its log has the reason"

// reportedText returns a failure message as the shard's reports carry it.
func (o *Outbox) reportedText(s *Shard, text string) string {
	return o.ProtectText(s, s.limitFailureText(text))
}

// ProtectText encrypts a failure message if the shard's job is confidential. Stewards must be able to read the
// marks of a quiet exit and a stop, which have nothing of the job's data.
func (o *Outbox) ProtectText(s *Shard, text string) string {
	if text == "" || text == ledger.QuietExitText || text == jobs.StoppedText || !s.Job.Manifest.IsEncrypted() {
		return text
	}
	if s.Key == nil {
		return undecryptableText
	}
	encrypted, err := s.Key.EncryptText(text)
	if err != nil {
		o.o.Log.Warn("cannot encrypt a failure message", "shard", s.ID, "err", err)
		return confidential.HiddenText
	}
	return encrypted
}
