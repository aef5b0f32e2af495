package manifest

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// Encode returns the manifest's canonical bytes: equal manifests have equal bytes. It refuses a manifest
// that Decode would refuse.
func (m *Manifest) Encode() ([]byte, error) {
	if err := m.check(); err != nil {
		return nil, err
	}
	b, err := marshal(m.toProto())
	if err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "encode manifest: %w", err)
	}
	if len(b) > MaxSize {
		return nil, jobs.Errorf(jobs.Invalid, "manifest of %d bytes, at most %d are allowed", len(b), MaxSize)
	}
	return b, nil
}

// Digest returns the hash of the manifest's canonical bytes. Unlike Encode it has no size limit, which the real manifest of a
// confidential rerun may exceed.
func (m *Manifest) Digest() (jobs.Digest, error) {
	b, err := marshal(m.toProto())
	return jobs.DigestOf(b), err
}

// Decode reads a manifest and checks all its bounds. Fields of later versions are passed over: the caller
// keeps the bytes, which are what was signed.
func Decode(b []byte) (*Manifest, error) {
	if len(b) > MaxSize {
		return nil, jobs.Errorf(jobs.Invalid, "manifest of %d bytes, at most %d are allowed", len(b), MaxSize)
	}
	var p gridv1.Manifest
	if err := proto.Unmarshal(b, &p); err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "decode manifest: %w", err)
	}
	m, err := fromProto(&p)
	if err != nil {
		return nil, err
	}
	if err := m.check(); err != nil {
		return nil, err
	}
	return m, nil
}

// Sizes returns the size of the encoded manifest and the field of a job.yaml that takes most of it. Only
// these can be large.
func (m *Manifest) Sizes() (total int, largest string, most int) {
	p := m.toProto()
	parts := []struct {
		name string
		only *gridv1.Manifest
	}{
		{"args", &gridv1.Manifest{Args: p.GetArgs()}},
		{"env", &gridv1.Manifest{Env: p.GetEnv()}},
		{"outputs", &gridv1.Manifest{Outputs: p.GetOutputs()}},
		{"required_outputs", &gridv1.Manifest{RequiredOutputs: p.GetRequiredOutputs()}},
		{"restart_files", &gridv1.Manifest{RestartFiles: p.GetRestartFiles()}},
		{"folders", &gridv1.Manifest{Folders: p.GetFolders()}},
		{"combine", &gridv1.Manifest{Combine: p.GetCombine()}},
	}
	for _, part := range parts {
		if size := proto.Size(part.only); size > most {
			largest, most = part.name, size
		}
	}
	return proto.Size(p), largest, most
}

func marshal(p proto.Message) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.Marshal(p)
}

func (m *Manifest) toProto() *gridv1.Manifest {
	p := &gridv1.Manifest{
		Name:         m.Name,
		Submitter:    m.Submitter[:],
		Runtime:      m.Runtime,
		Program:      record.BlobToProto(m.Program),
		Args:         m.Args,
		Stdin:        record.BlobToProto(m.Stdin),
		Inputs:       record.BlobToProto(m.Inputs),
		Units:        m.Units,
		Bundle:       m.Bundle,
		Quorum:       m.Quorum,
		MemoryBytes:  min(m.Memory, MaxMemory),
		TimeoutMs:    m.Timeout.Milliseconds(),
		CheckpointMs: m.Checkpoint.Milliseconds(),
		Retries:      m.Retries,
		SuccessCodes: m.SuccessCodes,
		Created:      m.Created.Unix(),
		Expires:      m.Expires.Unix(),
		MinVersion:   m.MinVersion,
		Features:     m.Features,
		First:        m.First,
		Seed:         m.Seed,
		Outputs:      m.Outputs,
		Cores:        m.Cores,
		Platforms:    m.Platforms,
		Priority:     m.Priority,
		MaxFailures:  m.MaxFailures,
		Copies:       m.Copies,
		Folders:      m.Folders,
		Nonce:        m.Nonce,
		NoMail:       m.NoMail,
		StartFolder:  m.StartFolder,
		AbsolutePath: m.AbsolutePath,
		Reused:       m.Reused,

		PrivatePackages: m.PrivatePackages,
		Unobserved:      m.Unobserved,

		MemoryCeilingBytes: m.MemoryCeiling,
		TimeoutIsDefault:   m.TimeoutIsDefault,

		RequiredOutputs: m.RequiredOutputs,
		RestartFiles:    m.RestartFiles,
		Avoid:           m.Avoid,
		VerifyPercent:   m.VerifyPercent,
		Tolerance:       m.Tolerance,
		Group:           m.Group.toProto(),
	}
	p.ExtraMemoryBytes = m.Memory - p.GetMemoryBytes()
	if r := m.Rerun; r != nil {
		p.Rerun = &gridv1.Rerun{Of: r.Of[:], Total: r.Total, Units: r.Units}
	}
	p.Env, p.Region = envToProto(m.Env), envToProto(m.Region)
	if m.Combine != nil {
		p.Combine = &gridv1.Combine{Program: record.BlobToProto(m.Combine.Program), Args: m.Combine.Args, Native: m.Combine.Native}
	}
	return p
}

func fromProto(p *gridv1.Manifest) (*Manifest, error) {
	m := &Manifest{
		Name:         p.GetName(),
		Runtime:      p.GetRuntime(),
		Args:         p.GetArgs(),
		Units:        p.GetUnits(),
		Bundle:       p.GetBundle(),
		Quorum:       p.GetQuorum(),
		Memory:       p.GetMemoryBytes(),
		Retries:      p.GetRetries(),
		SuccessCodes: p.GetSuccessCodes(),
		Created:      time.Unix(p.GetCreated(), 0).UTC(),
		Expires:      time.Unix(p.GetExpires(), 0).UTC(),
		MinVersion:   p.GetMinVersion(),
		Features:     p.GetFeatures(),
		First:        p.GetFirst(),
		Seed:         p.GetSeed(),
		Outputs:      p.GetOutputs(),
		Cores:        p.GetCores(),
		Platforms:    p.GetPlatforms(),
		Priority:     p.GetPriority(),
		MaxFailures:  p.GetMaxFailures(),
		Copies:       p.GetCopies(),
		Folders:      p.GetFolders(),
		Nonce:        p.GetNonce(),
		NoMail:       p.GetNoMail(),
		StartFolder:  p.GetStartFolder(),
		AbsolutePath: p.GetAbsolutePath(),
		Reused:       p.GetReused(),

		PrivatePackages: p.GetPrivatePackages(),
		Unobserved:      p.GetUnobserved(),

		MemoryCeiling:    p.GetMemoryCeilingBytes(),
		TimeoutIsDefault: p.GetTimeoutIsDefault(),

		RequiredOutputs: p.GetRequiredOutputs(),
		RestartFiles:    p.GetRestartFiles(),
		Avoid:           p.GetAvoid(),
		VerifyPercent:   p.GetVerifyPercent(),
		Tolerance:       p.GetTolerance(),
	}
	if m.Memory > MaxMemory || p.GetExtraMemoryBytes() > MaxNativeMemory {
		return nil, jobs.Errorf(jobs.Invalid, "manifest: memory: too large")
	}
	m.Memory += p.GetExtraMemoryBytes()
	m.Env, m.Region = envFromProto(p.GetEnv()), envFromProto(p.GetRegion())
	// Checked here, before the multiplication can overflow.
	if ms := p.GetTimeoutMs(); ms < 1 || ms > MaxTimeout.Milliseconds() {
		return nil, jobs.Errorf(jobs.Invalid, "manifest: timeout of %d ms, expected 1 ms to %s", ms, MaxTimeout)
	}
	m.Timeout = time.Duration(p.GetTimeoutMs()) * time.Millisecond
	if ms := p.GetCheckpointMs(); ms < NoCheckpoint.Milliseconds() || ms > MaxCheckpoint.Milliseconds() {
		return nil, jobs.Errorf(jobs.Invalid, "manifest: checkpoint every %d ms, expected at most %s", ms, MaxCheckpoint)
	}
	m.Checkpoint = time.Duration(p.GetCheckpointMs()) * time.Millisecond
	var err error
	if m.Submitter, err = jobs.KeyIDFromBytes(p.GetSubmitter()); err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "manifest: submitter: %w", err)
	}
	if r := p.GetRerun(); r != nil {
		of, err := jobs.DigestFromBytes(r.GetOf())
		if err != nil {
			return nil, jobs.Errorf(jobs.Invalid, "manifest: rerun: %w", err)
		}
		m.Rerun = &Rerun{Of: jobs.JobID(of), Total: r.GetTotal(), Units: r.GetUnits()}
	}
	return m, cmp.Or(m.groupFromProto(p.GetGroup()), m.blobsFromProto(p))
}

func (m *Manifest) blobsFromProto(p *gridv1.Manifest) (err error) {
	if p.GetCombine() != nil {
		m.Combine = &Combine{Args: p.GetCombine().GetArgs(), Native: p.GetCombine().GetNative()}
		if m.Combine.Program, err = record.BlobFromProto(p.GetCombine().GetProgram()); err != nil {
			return jobs.Errorf(jobs.Invalid, "manifest: combine.program: %w", err)
		}
	}
	if m.Program, err = record.BlobFromProto(p.GetProgram()); err != nil {
		return jobs.Errorf(jobs.Invalid, "manifest: program: %w", err)
	}
	if m.Stdin, err = record.BlobFromProto(p.GetStdin()); err != nil {
		return jobs.Errorf(jobs.Invalid, "manifest: stdin: %w", err)
	}
	if m.Inputs, err = record.BlobFromProto(p.GetInputs()); err != nil {
		return jobs.Errorf(jobs.Invalid, "manifest: inputs: %w", err)
	}
	return nil
}

func envToProto(env []EnvVar) []*gridv1.EnvVar {
	return lists.Map(env, func(v EnvVar) *gridv1.EnvVar { return &gridv1.EnvVar{Name: v.Name, Value: v.Value} })
}

func envFromProto(list []*gridv1.EnvVar) []EnvVar {
	return lists.Map(list, func(v *gridv1.EnvVar) EnvVar { return EnvVar{Name: v.GetName(), Value: v.GetValue()} })
}
