package confidential

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"io"
	"slices"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxContents bounds a job's encrypted SecretContents, in bytes. Those of the longest input list take about 2 MiB.
const maxContents = 8 << 20

// ErrNoKey means that the job was not encrypted for the reader's key. It is of kind jobs.Denied.
var ErrNoKey = jobs.Errorf(jobs.Denied, "the job is confidential: only the login that submitted it and the machines of its group can read it")

// Job is a confidential job as its readers see it.
type Job struct {
	// Manifest is the real manifest, with the limits and units of the public one, which differ in a rerun. It must not be sent
	// to peers.
	Manifest *manifest.Manifest
	Key      *Key

	parts  map[jobs.Blob][]jobs.Blob
	listed map[jobs.Blob]bool // in the public input list
}

// SubmitterKey returns the key of an encrypted job to its submitter, without reading any blob.
func SubmitterKey(public *manifest.Manifest, submitter ed25519.PrivateKey) (*Key, error) {
	text, err := decryptWith(public.Group.SubmitterKey, submitter)
	if err != nil {
		return nil, err
	}
	return parseKey(string(text))
}

// Open decrypts the description of an encrypted job. read supplies stored blobs; Open wraps its errors.
func Open(public *manifest.Manifest, reader ed25519.PrivateKey, read plan.ReadBlob) (*Job, error) {
	if !public.IsEncrypted() || public.Program.Size > maxContents {
		return nil, jobs.Errorf(jobs.Invalid, "job %s is not a well-formed confidential job", public.Name)
	}
	list, err := plan.List(public, read)
	if err != nil {
		return nil, err
	}
	ciphertext, err := read(public.Program)
	if err != nil {
		return nil, err
	}
	encoded, err := decryptWith(ciphertext, reader)
	if err != nil {
		return nil, err
	}
	j := &Job{parts: map[jobs.Blob][]jobs.Blob{}, listed: map[jobs.Blob]bool{}}
	for _, in := range list.Listed {
		j.listed[in.Blob] = true
	}
	if err := j.decode(encoded); err != nil {
		return nil, err
	}
	if j.Manifest.Submitter != public.Submitter { // Anyone can copy the ciphertexts into a job of their own.
		return nil, jobs.Errorf(jobs.Invalid, "job %s has the contents of another submitter's job", public.Name)
	}
	copyPublicFields(j.Manifest, public)
	j.Manifest.Group = &manifest.Group{Name: public.Group.Name, Members: public.Group.Members}
	return j, nil
}

func (j *Job) decode(encoded []byte) (err error) {
	var contents gridv1.SecretContents
	if err := proto.Unmarshal(encoded, &contents); err != nil {
		return jobs.Errorf(jobs.Invalid, "decode the job's contents: %w", err)
	}
	if j.Key, err = parseKey(contents.GetKey()); err != nil {
		return err
	}
	if j.Manifest, err = manifest.Decode(contents.GetManifest()); err != nil {
		return err
	}
	for _, entry := range contents.GetBlobs() {
		plaintext, err := record.BlobFromProto(entry.GetPlaintext())
		if err != nil {
			return err
		}
		for _, p := range entry.GetParts() {
			part, err := record.BlobFromProto(p)
			if err != nil {
				return err
			}
			j.parts[plaintext] = append(j.parts[plaintext], part)
		}
	}
	return nil
}

// Stored returns the blobs that hold a blob of the real manifest: its encrypted parts in order, or the blob itself if it is public.
//
// Only the public input list proves that the submitter had a blob, so a blob outside that list is an error of kind jobs.Invalid.
// Otherwise a digest would give access to another job's file.
func (j *Job) Stored(b jobs.Blob) (stored []jobs.Blob, encrypted bool, err error) {
	if stored, encrypted = j.parts[b]; !encrypted {
		stored = []jobs.Blob{b}
	}
	if slices.ContainsFunc(stored, func(part jobs.Blob) bool { return !j.listed[part] }) {
		return nil, false, jobs.Errorf(jobs.Invalid, "a file of the job is not among its stored blobs")
	}
	return stored, encrypted, nil
}

// Reader returns the function that reads and verifies blobs of the real manifest, given one that reads stored blobs.
func (j *Job) Reader(read plan.ReadBlob) plan.ReadBlob {
	return func(b jobs.Blob) (data []byte, _ error) {
		stored, encrypted, err := j.Stored(b)
		if err != nil {
			return nil, err
		}
		for _, part := range stored {
			piece, err := read(part)
			if err == nil && encrypted {
				piece, err = j.Key.DecryptBytes(piece)
			}
			if err != nil {
				return nil, err
			}
			if data = append(data, piece...); int64(len(data)) > b.Size {
				break
			}
		}
		if jobs.DigestOf(data) != b.Digest {
			return nil, jobs.Errorf(jobs.Invalid, "a decrypted file of the job does not match its digest")
		}
		return data, nil
	}
}

func decryptWith(ciphertext []byte, key ed25519.PrivateKey) ([]byte, error) {
	identity, err := agessh.NewEd25519Identity(key)
	if err != nil {
		return nil, err
	}
	r, err := age.Decrypt(bytes.NewReader(ciphertext), identity)
	if _, notAReader := errors.AsType[*age.NoIdentityMatchError](err); notAReader {
		return nil, ErrNoKey
	}
	var plaintext []byte
	if err == nil {
		plaintext, err = io.ReadAll(r)
	}
	if err != nil {
		return nil, undecryptable(err)
	}
	return plaintext, nil
}
