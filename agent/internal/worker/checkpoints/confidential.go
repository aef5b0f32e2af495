package checkpoints

import (
	"context"
	"crypto/sha256"
	"errors"
	"hash"
	"io"
	"os"
	"sync"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/record"
)

// encryption converts the checkpoint parts of one run of a confidential job. The store only ever gets their ciphertexts.
type encryption struct {
	key     *confidential.Key
	removes []func() error // of the decrypted parts; only the slot's goroutine uses it

	mu sync.Mutex // guards stored
	// stored has the ciphertext of the latest parts. Encrypting an unchanged base again would give another blob to replicate.
	stored map[jobs.Blob]jobs.Blob
}

func (e *encryption) remember(plaintext, ciphertext jobs.Blob) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.stored[plaintext] = ciphertext
}

// storedAs returns the ciphertext that was last made of a part.
func (e *encryption) storedAs(plaintext jobs.Blob) (ciphertext jobs.Blob, known bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	ciphertext, known = e.stored[plaintext]
	return ciphertext, known
}

// storeEncrypted is storeLocally for a confidential job.
func (sv *Saver) storeEncrypted(part executor.CheckpointFile, isBase bool) (stored jobs.Blob, isNew bool, err error) {
	o, e := &sv.m.o, sv.encryption
	if stored, known := e.storedAs(part.Blob); known {
		if err := o.Dir.Keep(sv.claim(), stored); jobs.KindOf(err) != jobs.NotFound {
			return stored, false, err
		}
	}
	f, source, err := sv.openPart(part)
	if err != nil {
		return stored, false, err
	}
	defer f.Close() // It is only read.
	ciphertext, err := e.key.Encrypt(verifying(source, part.Blob))
	if err != nil {
		return stored, false, err
	}
	if stored, err = o.Dir.PutNew(sv.claim(), confidential.MaxEncryptedSize(part.Blob.Size), ciphertext); err == nil && isBase {
		e.remember(part.Blob, stored)
	}
	return stored, true, err
}

// decrypt writes the plaintext of a downloaded part to the scratch folder, where it stays until the run ends.
func (sv *Saver) decrypt(ctx context.Context, stored executor.CheckpointFile) (part executor.CheckpointFile, err error) {
	e := sv.encryption
	f, err := os.Open(stored.Path)
	if err != nil {
		return part, err
	}
	defer f.Close() // It is only read.
	plaintext, err := e.key.Decrypt(f, stored.Blob.Size)
	if err != nil {
		return part, err
	}
	content := record.Content{Size: plaintext.Size(), Open: func() (io.ReadCloser, error) {
		return io.NopCloser(blobs.Until(ctx, io.NewSectionReader(plaintext, 0, plaintext.Size()))), nil
	}}
	if part.Blob, err = content.Blob(); err != nil {
		return part, err
	}
	var remove func() error
	if part.Path, remove, err = sv.m.o.Dir.WriteScratch(sv.m.o.Scratch, part.Blob, content.Reader()); err != nil {
		return part, err
	}
	e.remember(part.Blob, stored.Blob)
	e.removes = append(e.removes, remove)
	return part, nil
}

// removeDecrypted removes the parts that the run resumed from. Their ciphertexts stay in the store.
func (sv *Saver) removeDecrypted() {
	e := sv.encryption
	if e == nil {
		return
	}
	for _, remove := range e.removes {
		if err := remove(); err != nil {
			sv.m.o.Log.Warn("cannot remove a checkpoint's file", "err", err)
		}
	}
	e.removes = nil
}

// verifying returns a reader that ends with an error unless r gave the bytes of a blob. Later readers can check only the ciphertext.
func verifying(r io.Reader, b jobs.Blob) io.Reader {
	return &verifier{Reader: r, want: b.Digest, hash: sha256.New()}
}

type verifier struct {
	io.Reader
	want jobs.Digest
	hash hash.Hash
}

func (v *verifier) Read(p []byte) (int, error) {
	n, err := v.Reader.Read(p)
	v.hash.Write(p[:n])
	if errors.Is(err, io.EOF) && jobs.Digest(v.hash.Sum(nil)) != v.want {
		err = jobs.Errorf(jobs.Corrupt, "a checkpoint's file does not match its digest")
	}
	return n, err
}
