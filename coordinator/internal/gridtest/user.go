package gridtest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/submitting"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/upload"
)

// callTimeout bounds what a user asks of one peer.
const callTimeout = 5 * time.Second

// User is a person with a machine and an identity: what gridctl is, as far as peers can see.
type User struct {
	Identity *identity.Identity
	Dialer   *rpc.Dialer
	IP       string
	// SubmitTimeout bounds a submission, which returns when the inputs have their replicas. The default is a minute.
	SubmitTimeout time.Duration

	grid  *Grid
	files [][]byte // see AddFile
}

// NewUser makes a user who has enrolled.
func (g *Grid) NewUser(role peer.Role, owner string) *User {
	g.T.Helper()
	g.users++
	id, _ := g.issue(identity.Grant{Role: role, Owner: owner})
	ip := fmt.Sprintf("10.0.2.%d", g.users)
	u := &User{grid: g, IP: ip, Identity: id}
	u.Dialer = rpc.NewDialer(rpc.DialOptions{
		Identity: func() *identity.Identity { return u.Identity }, Root: id.Root, Dial: dialFrom(g.Net.Host(ip)),
	})
	g.T.Cleanup(func() {
		u.Dialer.Close()
		g.Net.Stop(ip)
	})
	return u
}

// Submit submits a job of the grid's own user.
func (g *Grid) Submit(units uint64, change ...func(*manifest.Manifest)) *Job {
	g.T.Helper()
	return g.User.Submit(units, change...)
}

// Submit has the coordinator admit and seed a job of one-unit bundles that lives for a day, unless it is
// changed. The error of a coordinator that refuses it fails the test.
func (u *User) Submit(units uint64, change ...func(*manifest.Manifest)) *Job {
	u.grid.T.Helper()
	u.grid.jobs++
	return u.SubmitProgram(fmt.Appendf(nil, "program %d", u.grid.jobs), units, change...)
}

// SubmitProgram is Submit with a program of the test's own, which no other job has.
func (u *User) SubmitProgram(program []byte, units uint64, change ...func(*manifest.Manifest)) *Job {
	g := u.grid
	g.T.Helper()
	m := u.manifestOf(program, units, change)
	payload, err := m.Encode()
	g.must(err)
	g.must(u.submit(payload, append([][]byte{program}, u.files...)))
	return u.Submitted(jobs.JobID(jobs.DigestOf(payload)), m)
}

// NewManifest returns the manifest that Submit would submit and the file of its program, for a test that submits them itself.
func (u *User) NewManifest(units uint64, change ...func(*manifest.Manifest)) (*manifest.Manifest, upload.File) {
	u.grid.jobs++
	program, path := fmt.Appendf(nil, "program %d", u.grid.jobs), filepath.Join(u.grid.T.TempDir(), "program")
	u.grid.must(os.WriteFile(path, program, 0o600))
	return u.manifestOf(program, units, change), upload.LocalFile(path, blobOf(program))
}

// Submitted returns the job with an ID. For a confidential job, m is its real manifest.
func (u *User) Submitted(id jobs.JobID, m *manifest.Manifest) *Job {
	return &Job{grid: u.grid, ID: id, Manifest: m, By: u}
}

func (u *User) manifestOf(program []byte, units uint64, change []func(*manifest.Manifest)) *manifest.Manifest {
	now := time.Now().Truncate(time.Second)
	m := &manifest.Manifest{
		Name: "job", Submitter: u.Identity.ID(), Runtime: manifest.RuntimeWasm,
		Program: blobOf(program), Args: []string{"${unit}"},
		Units: units, Bundle: 1, Quorum: 1, Memory: 64 << 20, Timeout: manifest.MaxTimeout, Retries: 1, SuccessCodes: []uint32{0},
		Created: now, Expires: now.Add(24 * time.Hour), MinVersion: manifest.Version,
	}
	for _, c := range change {
		c(m)
	}
	return m
}

// Conn returns a connection to a machine that is on.
func (u *User) Conn(m *Machine) (grpc.ClientConnInterface, error) {
	return u.Dialer.Conn(m.node.Address(), m.node.ID())
}

// Connect opens the client that gridctl uses, over the simulated network. The user knows the addresses of all agents, as
// after an earlier command. The caller closes the client.
func (u *User) Connect() (*gridclient.Client, error) {
	return gridclient.Open(context.Background(), u.Login())
}

// Login makes a login folder that knows the coordinator and all agents, and returns the options for a client with it.
func (u *User) Login() gridclient.Options {
	g := u.grid
	login, err := os.OpenRoot(g.T.TempDir())
	g.must(err)
	var peers []string
	for _, m := range g.Agents {
		peers = append(peers, address(m.IP))
	}
	known := node.Grid{Coordinators: []string{address(g.Coordinator.IP)}}
	g.must(errors.Join(u.Identity.Save(login), node.SaveGrid(login, known), node.SavePeers(login, peers), login.Close()))
	return gridclient.Options{Login: login.Name(), Dial: dialFrom(g.Net.Host(u.IP))}
}

// AddFile makes data available for upload and returns its blob, for use in a manifest or an input list.
func (u *User) AddFile(data []byte) jobs.Blob {
	u.files = append(u.files, data)
	return blobOf(data)
}

func blobOf(data []byte) jobs.Blob {
	return jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}
}

func (u *User) submit(payload []byte, files [][]byte) error {
	c, err := u.Connect()
	if err != nil {
		return err
	}
	sources := map[jobs.Blob]submitting.Source{}
	for _, data := range files {
		sources[blobOf(data)] = submitting.Source{Name: "a test file", Open: func() (io.ReadCloser, error) {
			return io.NopCloser(bytes.NewReader(data)), nil
		}}
	}
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(u.SubmitTimeout, time.Minute))
	defer cancel()
	_, err = c.Submitter.Submit(ctx, payload, sources, submitting.Options{})
	return errors.Join(err, c.Close())
}

// reader reads the results of a job into memory.
type reader struct{ *gridclient.Client }

func (u *User) reader() (*reader, error) {
	c, err := u.Connect()
	return &reader{c}, err
}

func (r *reader) close() error { return r.Close() }

// outcomes returns the outcomes of the accepted units.
func (r *reader) outcomes(ctx context.Context, j *Job, until collect.Until) (map[uint64]record.Outcome, error) {
	found, err := job.Open(ctx, r.Client, j.ID.String(), job.Options{Observer: true})
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	out := map[uint64]record.Outcome{}
	result, err := collect.Run(ctx, found, &collect.Func{Store: func(unit uint64, result *results.Result) (err error) {
		mu.Lock()
		defer mu.Unlock()
		out[unit], err = result.Stream.Load()
		return err
	}}, collect.Options{Until: until})
	if result.Undelivered != nil {
		return nil, errors.Join(err, result.Undelivered)
	}
	return out, err
}

// Fetch has the user ask one machine for a blob of a job.
func (u *User) Fetch(j *Job, b jobs.Blob, from *Machine) error {
	u.grid.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	m, ok := from.node.Member(from.node.ID())
	if !ok {
		u.grid.T.Fatalf("%s is no member in its own eyes", from.IP)
	}
	store := blobstest.NewStore(u.grid.T, 0)
	return blobs.NewClient(store, u.Dialer, u.Identity.Key).Fetch(ctx, blobs.Claim{Job: j.ID, Kind: blobs.Cached}, b, []peer.Member{m})
}
