// Package storetest gives tests a client without peers, whose records and packs they add themselves.
package storetest

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// Client is a submitter's client. It is closed when the test ends.
type Client struct {
	*gridclient.Client
	Authority *identitytest.Grid
	t         *testing.T
}

// New returns a client with an empty store.
func New(t *testing.T) *Client {
	t.Helper()
	c := &Client{Authority: identitytest.NewGrid(t), t: t}
	login, err := os.OpenRoot(t.TempDir())
	testenv.Check(c.t, err)
	testenv.Check(c.t, errors.Join(c.Authority.Role(peer.Submitter, "alice").Save(login), node.SaveGrid(login, node.Grid{}), login.Close()))
	c.Client, err = gridclient.New(gridclient.Options{Login: login.Name()})
	testenv.Check(c.t, err)
	t.Cleanup(func() { testenv.Check(c.t, c.Close()) })
	return c
}

// NewManifest returns the manifest of a job named tour.
func (c *Client) NewManifest(units uint64, bundle uint32) *manifest.Manifest {
	now := time.Now().Truncate(time.Second)
	return &manifest.Manifest{
		Name: "tour", Submitter: c.ID(), Runtime: manifest.RuntimeWasm, Program: jobs.Blob{Digest: jobs.Digest{1}, Size: 7},
		Units: units, Bundle: bundle, Quorum: 1, Memory: 64 << 20, Timeout: time.Minute, SuccessCodes: []uint32{0},
		Created: now, Expires: now.Add(time.Hour), MinVersion: 1,
	}
}

// AddJob adds an admitted manifest.
func (c *Client) AddJob(m *manifest.Manifest) records.Job {
	c.t.Helper()
	payload, err := m.Encode()
	testenv.Check(c.t, err)
	job, err := c.Jobs.Store.Job(jobs.JobID(c.AddRecord(record.TypeManifest, payload, c.Identity(), c.Authority.Role(peer.Coordinator, ""))))
	testenv.Check(c.t, err)
	return job
}

// AddRecord adds a record that the first identity signs and the others countersign.
func (c *Client) AddRecord(typ string, payload []byte, signers ...*identity.Identity) jobs.Digest {
	c.t.Helper()
	o := records.WithChains{Record: records.Record{Envelope: record.Sign(typ, payload, signers[0].Key)}, Chains: [][][]byte{signers[0].Chain}}
	for _, id := range signers[1:] {
		o.Envelope.Countersign(id.Key)
		o.Chains = append(o.Chains, id.Chain)
	}
	if _, refused, err := c.Jobs.Store.Add(c.t.Context(), []records.WithChains{o}, false); err != nil || len(refused) > 0 {
		c.t.Fatal(refused, err)
	}
	return o.Envelope.ID()
}

// AddReport adds an agent's report of some units, which are in ascending order.
func (c *Client) AddReport(job records.Job, author *identity.Identity, pack jobs.Blob, units ...record.UnitReport) {
	c.t.Helper()
	r := &record.Report{Job: job.ID, Author: author.ID(), Counter: 1, Runtime: "r", Platform: "p", Pack: pack}
	for _, u := range units {
		if bundle := job.Manifest.BundleOf(u.Unit); len(r.Bundles) == 0 || r.Bundles[len(r.Bundles)-1].Bundle != bundle {
			r.Bundles = append(r.Bundles, record.BundleReport{Bundle: bundle})
		}
		last := &r.Bundles[len(r.Bundles)-1]
		last.Units = append(last.Units, u)
	}
	c.AddRecord(record.TypeReport, r.Encode(), author)
}

// AddPack stores a pack, so that fetching it succeeds.
func (c *Client) AddPack(job records.Job, pack []byte) jobs.Blob {
	c.t.Helper()
	b := BlobOf(pack)
	testenv.Check(c.t, c.Files.Blobs.Put(blobs.For(job.ID), b, bytes.NewReader(pack)))
	return b
}

// BlobOf names a pack without storing it.
func BlobOf(pack []byte) jobs.Blob {
	return jobs.Blob{Digest: jobs.DigestOf(pack), Size: int64(len(pack))}
}
