package confidential

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/upload"
	"idlegrid/jobs/upload/uploadtest"
	gridv1 "idlegrid/proto/grid/v1"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func keyNumber(n byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
}

func publicOf(key ed25519.PrivateKey) ed25519.PublicKey {
	return ed25519.PublicKey(key[ed25519.SeedSize:])
}

var submitter, member, outsider = keyNumber(1), keyNumber(2), keyNumber(3)

func buildJob(t testing.TB, files int) *upload.Build {
	t.Helper()
	dir := t.TempDir()
	for i := range files + 1 {
		name := fmt.Sprintf("CANARY-%03d.csv", i)
		if i == files {
			name = "CANARY-shared"
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	spec := uploadtest.AddUnitFiles(uploadtest.Recipe(dir, "CANARY-shared"), "CANARY-*.csv")
	j := &spec.Job
	j.Group, j.Seed = &manifest.Group{Name: "finance"}, 7
	j.Args, j.Env = []string{"echo", "CANARY-argument", "${file}"}, []manifest.EnvVar{{Name: "CANARY_NAME", Value: "CANARY-value"}}
	j.Outputs, j.RestartFiles = []string{"CANARY-output"}, []string{"CANARY-restart"}
	j.Combine = &manifest.Combine{Native: true, Args: []string{"cat", "CANARY-combine"}}
	return must(must(spec.Build(jobs.KeyID(jobs.DigestOf(publicOf(submitter))), time.Now())).Pack())
}

func encryptJob(t testing.TB, build *upload.Build) (*upload.Build, error) {
	return Encrypt(t.Context(), build, Readers{Submitter: publicOf(submitter), Machines: []ed25519.PublicKey{publicOf(member)}}, t.TempDir())
}

func TestEncryptedJobRevealsNothingAndOpensToTheSameUnits(t *testing.T) {
	for _, files := range []int{3, 100} { // the second is packed
		build := buildJob(t, files)
		public := must(encryptJob(t, build))
		visible := slices.Clone(public.Payload)
		for _, f := range public.Files {
			visible = append(visible, must(public.ReadBlob(f.Blob))...)
		}
		if bytes.Contains(visible, []byte("CANARY")) {
			t.Errorf("%d files: plaintext is visible", files)
		}
		for _, f := range slices.Concat(build.Files, build.Packed) {
			if bytes.Contains(visible, f.Blob.Digest[:]) {
				t.Errorf("%d files: the digest of %q is visible", files, f.Path)
			}
		}
		if !slices.ContainsFunc(public.Inputs, manifest.Input.IsPerUnit) {
			t.Errorf("%d files: the job cannot start before all files are delivered", files)
		}

		m, want := must(manifest.Decode(public.Payload)), must(plan.Open(build.Manifest, build.ReadBlob))
		for _, reader := range []ed25519.PrivateKey{submitter, member} {
			job := must(Open(m, reader, public.ReadBlob))
			got := must(plan.Open(job.Manifest, job.Reader(public.ReadBlob)))
			if !reflect.DeepEqual(must(got.Unit(2)), must(want.Unit(2))) || !reflect.DeepEqual(job.Manifest.Combine, build.Manifest.Combine) {
				t.Errorf("%d files: the opened job differs: %+v", files, job.Manifest)
			}
			if job.Manifest.CheckSubmittable() == nil {
				t.Error("the real manifest could be submitted")
			}
		}
		if _, err := Open(m, outsider, public.ReadBlob); !errors.Is(err, ErrNoKey) {
			t.Errorf("an outsider opens the job: %v", err)
		}
		if _, err := SubmitterKey(m, member); !errors.Is(err, ErrNoKey) {
			t.Errorf("a member reads the submitter's copy of the key: %v", err)
		}
		if _, err := plan.Open(m, public.ReadBlob); jobs.KindOf(err) != jobs.Denied {
			t.Errorf("the public manifest gives a plan: %v", err)
		}
	}
}

// A new field of the manifest must be listed here or in copyPublicFields.
func TestEveryManifestFieldIsPublicOrSecret(t *testing.T) {
	secret := []string{"Program", "Args", "Env", "Region", "StartFolder", "AbsolutePath", "Stdin", "Inputs", "Combine", "First", "Seed", "Outputs", "RequiredOutputs", "RestartFiles", "Folders", "PrivatePackages", "Group"}
	for field := range reflect.TypeFor[manifest.Manifest]().Fields() {
		var from, to manifest.Manifest
		setNonZero(reflect.ValueOf(&from).Elem().FieldByIndex(field.Index))
		copyPublicFields(&to, &from)
		if isPublic := !reflect.ValueOf(to).IsZero(); isPublic == slices.Contains(secret, field.Name) {
			t.Errorf("%s is public: %t", field.Name, isPublic)
		}
	}
}

func setNonZero(v reflect.Value) {
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(1, 0)))
	case v.Kind() == reflect.Struct:
		setNonZero(v.Field(0))
	case v.Kind() == reflect.Array:
		setNonZero(v.Index(0))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}

func TestRerunKeepsSeedsAndTakesNewLimits(t *testing.T) {
	build := buildJob(t, 3)
	public := must(encryptJob(t, build))
	rerun := public.Manifest.RerunOf(public.ID(), []uint64{2})
	rerun.Timeout = time.Hour
	job := must(Open(must(manifest.Decode(must(rerun.Encode()))), member, public.ReadBlob))
	got, want := must(plan.Open(job.Manifest, job.Reader(public.ReadBlob))), must(plan.Open(build.Manifest, build.ReadBlob))
	if !reflect.DeepEqual(must(got.Unit(0)), must(want.Unit(2))) || job.Manifest.Timeout != time.Hour {
		t.Errorf("the rerun is %+v", job.Manifest)
	}
}

func TestOpenRefusesCopiedAndUnlistedBlobs(t *testing.T) {
	build := buildJob(t, 3)
	public := must(encryptJob(t, build))
	copied := *public.Manifest
	copied.Submitter = jobs.KeyID{9}
	if _, err := Open(&copied, member, public.ReadBlob); jobs.KindOf(err) != jobs.Invalid {
		t.Errorf("another submitter's copy opens: %v", err)
	}
	job := must(Open(public.Manifest, member, public.ReadBlob))
	if _, _, err := job.Stored(jobs.Blob{Digest: jobs.DigestOf([]byte("another job's file")), Size: 18}); jobs.KindOf(err) != jobs.Invalid {
		t.Errorf("a digest gives access to a blob: %v", err)
	}
	a, b := build.Inputs[len(build.Inputs)-1].Blob, build.Inputs[len(build.Inputs)-2].Blob
	job.parts[a] = job.parts[b]
	if _, err := job.Reader(public.ReadBlob)(a); jobs.KindOf(err) != jobs.Invalid {
		t.Errorf("a file with another digest is read: %v", err)
	}
}

func TestPublicPackagesAreStoredAsTheyAre(t *testing.T) {
	build := buildJob(t, 3)
	build.Files[1].Public = true
	public := must(encryptJob(t, build))
	stored, encrypted, err := must(Open(public.Manifest, member, public.ReadBlob)).Stored(build.Files[1].Blob)
	if err != nil || encrypted || !slices.Equal(stored, []jobs.Blob{build.Files[1].Blob}) {
		t.Errorf("stored as %v, encrypted: %t, %v", stored, encrypted, err)
	}
}

func TestLargeFileIsEncryptedInParts(t *testing.T) {
	key := must(NewKey())
	for size, want := range map[int]int{0: 1, 9: 1, 10: 1, 11: 2, 30: 3} {
		data, path := []byte(strings.Repeat("abc", 10)[:size]), filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		f := upload.LocalFile(path, jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(size)})
		parts := must(encryptFile(t.Context(), key, f, t.TempDir(), 10))
		var joined []byte
		for _, part := range parts {
			joined = append(joined, must(key.DecryptBytes(must(os.ReadFile(part.Path))))...)
		}
		if len(parts) != want || !bytes.Equal(joined, data) {
			t.Errorf("%d bytes: %d parts with %q", size, len(parts), joined)
		}
	}
}

func TestFileThatChangesIsNotEncrypted(t *testing.T) {
	build := buildJob(t, 3)
	f := build.Files[slices.IndexFunc(build.Files, func(f upload.File) bool { return f.Path != "" })]
	if err := os.WriteFile(f.Path, make([]byte, f.Blob.Size), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := encryptJob(t, build); err == nil || !strings.Contains(err.Error(), "changed") {
		t.Errorf("encrypted a changed file: %v", err)
	}
}

func TestLargestGroup(t *testing.T) {
	readers := Readers{Submitter: publicOf(submitter)}
	var last ed25519.PrivateKey
	for range manifest.MaxGroupMachines {
		_, last, _ = ed25519.GenerateKey(nil)
		readers.Machines = append(readers.Machines, publicOf(last))
	}
	public := must(Encrypt(t.Context(), buildJob(t, 3), readers, t.TempDir()))
	if _, err := Open(public.Manifest, last, public.ReadBlob); err != nil || !public.Manifest.MayRunOn(jobs.AgentID(jobs.DigestOf(publicOf(last)))) {
		t.Errorf("the last member cannot run the job: %v", err)
	}
}

func FuzzDecodeContents(f *testing.F) {
	f.Add(must(proto.Marshal(&gridv1.SecretContents{
		Key: must(NewKey()).identity.String(), Manifest: buildJob(f, 1).Payload, Blobs: []*gridv1.EncryptedBlob{{Plaintext: &gridv1.Blob{Digest: make([]byte, 32)}}},
	})))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		j := &Job{parts: map[jobs.Blob][]jobs.Blob{}}
		if err := j.decode(encoded); err != nil && jobs.KindOf(err) != jobs.Invalid || err == nil && (j.Key == nil || j.Manifest == nil) {
			t.Errorf("decoded %+v, %v", j, err)
		}
	})
}
