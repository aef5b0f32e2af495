// Package workertest sets up an agent's identity and storage for the tests of the worker's packages and the stopper.
package workertest

import (
	"bytes"
	"errors"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// Agent is the only agent of a pool, and so the steward of every job.
type Agent struct {
	Self  *identity.Identity
	Store *records.Store
	Dir   *blobs.Dir
	Disk  *durable.Disk
	Log   *slog.Logger
	// DiskFull makes writes to the Store fail.
	DiskFull atomic.Bool

	t    testing.TB
	grid *identitytest.Grid
}

// New returns an agent without jobs.
func New(t testing.TB) *Agent {
	t.Helper()
	a := &Agent{t: t, grid: identitytest.NewGrid(t), Log: slog.New(slog.DiscardHandler)}
	a.Self = a.grid.Agent()
	a.Disk = durable.NewDisk(func() error {
		if a.DiskFull.Load() {
			return errors.New("no space left on device")
		}
		return nil
	})
	var err error
	a.Dir, err = blobs.OpenDir(t.TempDir(), 0)
	a.Must(err)
	a.Store, err = records.Open(records.Options{
		Path: filepath.Join(t.TempDir(), "records.db"), Root: a.grid.Root(), Self: a.Self.ID(), Reader: true,
		Members: a.Members, Log: a.Log, Disk: a.Disk,
	})
	a.Must(err)
	t.Cleanup(func() { a.Must(errors.Join(a.Store.Close(), a.Dir.Close())) })
	return a
}

// Must ends the test if there is an error.
func (a *Agent) Must(err error) {
	a.t.Helper()
	testenv.Check(a.t, err)
}

// Members returns the pool.
func (a *Agent) Members() []peer.Member {
	return []peer.Member{{ID: a.Self.ID(), Role: peer.Agent, Class: peer.AlwaysOn, Reachable: true, Cores: 2}}
}

// Chain returns the agent's certificate chain.
func (a *Agent) Chain() [][]byte { return a.Self.Chain }

// Put stores a blob for a job.
func (a *Agent) Put(job jobs.JobID, data []byte) jobs.Blob {
	a.t.Helper()
	b := jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}
	a.Must(a.Dir.Put(blobs.Claim{Job: job, Kind: blobs.Cached}, b, bytes.NewReader(data)))
	return b
}

// Submit adds a WebAssembly job, from a new login of a person. A unit's first argument is its number.
func (a *Agent) Submit(person string, units uint64, changes ...func(*manifest.Manifest)) records.Job {
	a.t.Helper()
	coordinator, submitter := a.grid.Role(peer.Coordinator, ""), a.grid.Role(peer.Submitter, person)
	program, now := []byte("program"), time.Now().Truncate(time.Second)
	m := &manifest.Manifest{
		Name: "test", Submitter: submitter.ID(), Runtime: manifest.RuntimeWasm, Args: []string{"${unit}"},
		Program: jobs.Blob{Digest: jobs.DigestOf(program), Size: int64(len(program))}, Units: units, Bundle: 1, Quorum: 1,
		Memory: 64 << 20, Timeout: time.Hour, SuccessCodes: []uint32{0}, Created: now, Expires: now.Add(48 * time.Hour), MinVersion: 1,
	}
	for _, change := range changes {
		change(m)
	}
	payload, err := m.Encode()
	a.Must(err)
	offer := records.WithChains{
		Record: records.Record{Envelope: record.Sign(record.TypeManifest, payload, submitter.Key)},
		Chains: [][][]byte{submitter.Chain, coordinator.Chain},
	}
	offer.Envelope.Countersign(coordinator.Key)
	if _, refused, err := a.Store.Add(a.t.Context(), []records.WithChains{offer}, false); err != nil || len(refused) > 0 {
		a.t.Fatalf("cannot add a job: %v, %v", refused, err)
	}
	job, err := a.Store.Job(jobs.JobID(offer.Envelope.ID()))
	a.Must(err)
	a.Put(job.ID, program)
	return job
}

// Stop adds an operator's request to stop some units.
func (a *Agent) Stop(job jobs.JobID, units ...uint64) {
	a.t.Helper()
	operator, stop := a.grid.Role(peer.Operator, "it"), record.Stop{Job: job, Units: units}
	offer := records.WithChains{Record: records.Record{Envelope: record.Sign(record.TypeStop, stop.Encode(), operator.Key)}, Chains: [][][]byte{operator.Chain}}
	if _, refused, err := a.Store.Add(a.t.Context(), []records.WithChains{offer}, false); err != nil || len(refused) > 0 {
		a.t.Fatalf("cannot stop units: %v, %v", refused, err)
	}
}
