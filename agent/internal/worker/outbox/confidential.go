package outbox

import (
	"bytes"
	"errors"
	"io"
	"os"

	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/record"
)

// undecryptableText is the failure message of a confidential job's units if this agent has no key to encrypt the real one.
const undecryptableText = "the agent cannot decrypt the job; its log has the reason"

// reportedText returns a failure message as the shard's reports carry it.
func (o *Outbox) reportedText(s *Shard, text string) string {
	if text = s.limitFailureText(text); text == "" || !s.Job.Manifest.IsEncrypted() {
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

// storedForm returns the bytes and the blob under which a pack is stored: its ciphertext, unless key is nil. The caller closes the reader.
func (o *Outbox) storedForm(pack record.Content, key *confidential.Key) (io.ReadCloser, jobs.Blob, error) {
	if key == nil {
		blob, err := pack.Blob()
		return pack.Reader(), blob, err
	}
	plaintext := pack.Reader()
	defer plaintext.Close() // It is only read.
	if pack.Size <= PackBytes {
		ciphertext := bytes.NewBuffer(make([]byte, 0, pack.Size+pack.Size>>11+1<<10))
		blob, err := key.Encrypt(ciphertext, plaintext)
		return io.NopCloser(ciphertext), blob, err
	}
	path, blob, err := key.EncryptToFile(o.o.Scratch, plaintext)
	if err != nil {
		return nil, blob, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, blob, errors.Join(err, os.Remove(path))
	}
	return removeOnClose{f}, blob, nil
}

type removeOnClose struct{ *os.File }

func (f removeOnClose) Close() error { return errors.Join(f.File.Close(), os.Remove(f.Name())) }
