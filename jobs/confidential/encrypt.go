package confidential

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"golang.org/x/crypto/ssh"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/upload"
	gridv1 "idlegrid/proto/grid/v1"
)

// partSize bounds the plaintext of one stored blob. The ciphertext of a blob of manifest.MaxFile bytes would be too large.
const partSize = 256 << 20

// Readers are the keys that can open a job.
type Readers struct {
	Submitter ed25519.PublicKey
	Machines  []ed25519.PublicKey
}

// Encrypt returns the job to submit in place of a group's job. It writes the ciphertexts into an empty folder, which the caller
// removes after the upload.
func Encrypt(ctx context.Context, build *upload.Build, readers Readers, folder string) (*upload.Build, error) {
	if build.Manifest.Group == nil || len(readers.Machines) == 0 {
		return nil, jobs.Errorf(jobs.Invalid, "job %s has no group of machines to be encrypted for", build.Manifest.Name)
	}
	key, err := NewKey()
	if err != nil {
		return nil, err
	}
	stored, err := encryptFiles(ctx, key, build.Files, folder)
	if err != nil {
		return nil, err
	}
	perUnit, err := perUnitBlobs(build)
	if err != nil {
		return nil, err
	}
	public := &upload.Build{Manifest: &manifest.Manifest{}}
	contents := &gridv1.SecretContents{Key: key.identity.String(), Manifest: build.Payload}
	for i, f := range build.Files {
		entry := &gridv1.EncryptedBlob{Plaintext: record.BlobToProto(f.Blob)}
		for _, part := range stored[i] {
			in := manifest.Input{Path: fmt.Sprintf("%05d", len(public.Inputs)), Blob: part.Blob}
			if perUnit[f.Blob] {
				in.Role = manifest.RolePerUnit // The job can start before these are delivered.
			}
			public.Inputs, public.Files = append(public.Inputs, in), append(public.Files, part)
			entry.Parts = append(entry.Parts, record.BlobToProto(part.Blob))
		}
		if !f.Public {
			contents.Blobs = append(contents.Blobs, entry)
		}
	}
	return public, describe(public, build.Manifest, contents, readers, folder)
}

// describe adds the manifest, its program and its input list to a job that has its inputs.
func describe(public *upload.Build, secret *manifest.Manifest, contents *gridv1.SecretContents, readers Readers, folder string) error {
	m := public.Manifest
	copyPublicFields(m, secret)
	m.Group = &manifest.Group{Name: secret.Group.Name}
	for _, key := range readers.Machines {
		m.Group.Members = append(m.Group.Members, manifest.MemberIDOf(jobs.AgentID(jobs.DigestOf(key))))
	}
	slices.SortFunc(m.Group.Members, manifest.MemberID.Compare)
	encoded, err := proto.Marshal(contents)
	if err != nil {
		return fmt.Errorf("encode the job's contents: %w", err)
	}
	program, err := encryptFor(encoded, append(slices.Clone(readers.Machines), readers.Submitter)...)
	if err != nil {
		return err
	}
	if m.Group.SubmitterKey, err = encryptFor([]byte(contents.GetKey()), readers.Submitter); err != nil {
		return err
	}
	list, err := manifest.EncodeInputs(public.Inputs)
	if err != nil {
		return err
	}
	if m.Program, err = addFile(public, filepath.Join(folder, "program"), program); err != nil {
		return err
	}
	if m.Inputs, err = addFile(public, filepath.Join(folder, "inputs"), list); err != nil {
		return err
	}
	if secret.Combine != nil { // The submitter can then tell without a download that there is a combine step.
		m.Combine = &manifest.Combine{Program: m.Program}
	}
	public.Payload, err = m.Encode()
	return err
}

// copyPublicFields copies the fields that all peers may see. A field that is not named here is secret.
func copyPublicFields(to, from *manifest.Manifest) {
	to.Name, to.Submitter, to.Created, to.Expires = from.Name, from.Submitter, from.Created, from.Expires
	to.Runtime, to.Platforms, to.MinVersion, to.Features = from.Runtime, from.Platforms, from.MinVersion, from.Features
	to.Units, to.Bundle, to.Quorum, to.Rerun = from.Units, from.Bundle, from.Quorum, from.Rerun
	to.Memory, to.Cores, to.Timeout, to.Checkpoint = from.Memory, from.Cores, from.Timeout, from.Checkpoint
	to.MemoryCeiling, to.TimeoutIsDefault = from.MemoryCeiling, from.TimeoutIsDefault
	to.Retries, to.SuccessCodes, to.MaxFailures = from.Retries, from.SuccessCodes, from.MaxFailures
	to.Priority, to.Copies, to.Unobserved, to.Nonce, to.NoMail = from.Priority, from.Copies, from.Unobserved, from.Nonce, from.NoMail
	to.Avoid, to.VerifyPercent, to.Tolerance, to.Reused = from.Avoid, from.VerifyPercent, from.Tolerance, from.Reused
}

func addFile(build *upload.Build, path string, data []byte) (jobs.Blob, error) {
	blob := jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}
	build.Files = append(build.Files, upload.LocalFile(path, blob))
	return blob, os.WriteFile(path, data, 0o600)
}

// perUnitBlobs reports for each blob in a job's input list whether only some units need it.
func perUnitBlobs(build *upload.Build) (map[jobs.Blob]bool, error) {
	perUnit := map[jobs.Blob]bool{}
	if build.Manifest.Inputs.IsZero() || build.Manifest.SharesUnitFiles() {
		return perUnit, nil
	}
	encoded, err := build.ReadBlob(build.Manifest.Inputs)
	if err != nil {
		return nil, err
	}
	list, err := manifest.DecodeInputs(encoded)
	for _, in := range list {
		earlier, listed := perUnit[in.Blob]
		perUnit[in.Blob] = in.IsPerUnit() && (earlier || !listed)
	}
	for _, b := range build.Manifest.Blobs() {
		perUnit[b] = false
	}
	return perUnit, err
}

// encryptFiles returns the blobs in which each file is stored.
func encryptFiles(ctx context.Context, key *Key, files []upload.File, folder string) ([][]upload.File, error) {
	stored := make([][]upload.File, len(files))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, f := range files {
		if f.Public {
			stored[i] = []upload.File{f}
			continue
		}
		group.Go(func() (err error) {
			stored[i], err = encryptFile(ctx, key, f, folder, partSize)
			return err
		})
	}
	return stored, group.Wait()
}

func encryptFile(ctx context.Context, key *Key, f upload.File, folder string, partSize int64) (parts []upload.File, err error) {
	r, err := f.Open()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	for left := f.Blob.Size; left > 0 || len(parts) == 0; left -= partSize {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		plaintext := io.Reader(r) // The last part is read to the end, where a file reports that it has changed.
		if left > partSize {
			plaintext = io.LimitReader(r, partSize)
		}
		path, blob, err := key.encryptToFile(folder, plaintext)
		if err != nil {
			return nil, err
		}
		parts = append(parts, upload.LocalFile(path, blob))
	}
	return parts, nil
}

// encryptFor encrypts data for the keys of machines or people. Age supports Ed25519 keys in their SSH form.
func encryptFor(plaintext []byte, keys ...ed25519.PublicKey) ([]byte, error) {
	recipients := make([]age.Recipient, len(keys))
	for i, key := range keys {
		sshKey, err := ssh.NewPublicKey(key)
		if err == nil {
			recipients[i], err = agessh.NewEd25519Recipient(sshKey) //nolint:staticcheck // Members have no post-quantum keys.
		}
		if err != nil {
			return nil, jobs.Errorf(jobs.Invalid, "cannot encrypt for key %s: %w", jobs.KeyID(jobs.DigestOf(key)).Short(), err)
		}
	}
	var ciphertext bytes.Buffer
	_, err := encrypt(&ciphertext, bytes.NewReader(plaintext), recipients...)
	return ciphertext.Bytes(), err
}
