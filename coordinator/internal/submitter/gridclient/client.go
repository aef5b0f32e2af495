// Package gridclient is the submitter's side of the grid protocol. It knows one manifest at a time: package job joins a manifest with
// its retries and reused results. A Client only assembles the packages below. Code that needs one part takes only that part.
//
//	connection  the login, the pool, and calls to peers and the coordinator; operators' commands need nothing else
//	preflight   what the grid accepts and can run
//	submitting  submitting a job
//	catalog     finding jobs, and the local copy of their records
//	progress    the status of jobs and units, and polling for it
//	waiting     why a job makes no progress
//	download    a job's files and results
//	publish     cancels, seals, settings and rulings
//	sleepers    waking the PCs that keep a job's data
//
// Every record and blob that they return has been verified against the grid's root certificate or a digest. Only
// submitting and certificate renewal need the coordinator. None of them prints anything.
package gridclient

import (
	"context"
	"errors"
	"path/filepath"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/catalog"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/download"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/publish"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/coordinator/internal/submitter/gridclient/submitting"
	"idlegrid/jobs/tempdir"
)

// Options configure a Client.
type Options struct {
	connection.Options
	// OnSleepers, if set, receives a message when a job's data is on PCs that are asleep or off.
	OnSleepers func(text string)
}

// Client is a connection with the parts that work on jobs. Their methods, except Close, may be called concurrently.
type Client struct {
	*connection.Conn
	Jobs      *catalog.Catalog
	Progress  *progress.Tracker
	Files     *download.Downloader
	Publisher *publish.Publisher
	Submitter *submitting.Submitter
	// Temp is a folder for temporary files, which Close deletes.
	Temp *tempdir.Dir
}

// New loads a login without contacting any peer. The pool is empty until it is refreshed.
func New(o Options) (*Client, error) {
	conn, err := connection.New(o.Options)
	if err != nil {
		return nil, err
	}
	return assemble(conn, download.PackMemory, o.OnSleepers)
}

// Open is New, followed by connection.Conn.Connect.
func Open(ctx context.Context, o Options) (*Client, error) {
	g, err := New(o)
	if err != nil {
		return nil, err
	}
	if err := g.Connect(ctx); err != nil {
		return nil, errors.Join(err, g.Close())
	}
	return g, nil
}

// ForNode returns a short-lived client that reads jobs and results over a connection.ForNode.
func ForNode(n *node.Node) (*Client, error) {
	g, err := assemble(connection.ForNode(n), 0, nil) // A server keeps only small packs in memory.
	if err == nil {
		g.Jobs.Store.Revoke(n.Store.Revoked()) // Stewards withhold the reports of revoked agents from users, but not from peers.
	}
	return g, err
}

// assemble closes the connection if it fails.
func assemble(conn *connection.Conn, packMemory int64, onSleepers func(string)) (_ *Client, err error) {
	g := &Client{Conn: conn}
	var copies *blobs.Dir
	if g.Temp, err = tempdir.New("", "client"); err == nil {
		g.Jobs, err = catalog.Open(conn, filepath.Join(g.Temp.Path, "records.db"))
	}
	if err == nil {
		copies, err = blobs.OpenDir(filepath.Join(g.Temp.Path, "blobs"), 0)
	}
	if err != nil {
		return nil, errors.Join(err, g.Close())
	}
	waker := sleepers.New(conn, onSleepers)
	conn.StoreBlobsIn(copies)
	g.Progress, g.Publisher = progress.New(conn, g.Jobs, waker), publish.New(conn, g.Jobs)
	g.Files = download.New(conn, g.Jobs, g.Progress, waker, copies, g.Temp.Path, packMemory)
	g.Submitter = submitting.New(conn, g.Jobs, g.Publisher, g.Temp.Path)
	return g, nil
}

// Refresh updates the certificate, the list of members and some jobs. A long-lived client calls it periodically.
func (g *Client) Refresh(ctx context.Context, list ...records.Job) error {
	if err := g.RefreshPool(ctx); err != nil {
		return err
	}
	return g.Jobs.RefreshJobs(ctx, list...)
}

// Close closes all connections and deletes the temporary copies.
func (g *Client) Close() error {
	err := g.Conn.Close()
	if g.Jobs != nil {
		err = errors.Join(err, g.Jobs.Store.Close())
	}
	if g.Files != nil {
		err = errors.Join(err, g.Files.Blobs.Close())
	}
	if g.Temp != nil {
		err = errors.Join(err, g.Temp.Remove())
	}
	return err
}
