// Package web is the web UI: an overview, jobs, the pool and what it harvested, for operators and, as far as it is theirs,
// for submitters. It is rendered here; with a script in the browser it is live and has charts, without one it says the
// same in words and tables.
//
// It promises: nobody sees anything without a link, which only the coordinator's Open call gives (`gridctl open`), which
// lets in once and for a few minutes, as who asked for it and with no more rights; a request whose Host is no name of
// the page is refused, so that no site's name can be pointed here; nothing is loaded from elsewhere, and nothing on the
// page changes the grid. Away from loopback it speaks TLS only. Logins and connections are bounded, those of one
// person too. A job's results are readable only by its submitter and by operators, and are never served as active content.
//
// What it does not do: it keeps no state on disk but the certificate that it makes, so that all log in again after a
// restart; and it names machines to operators only.
package web

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/net/netutil"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/audit"
	"idlegrid/jobs"
)

const (
	// maxConnections bounds the browsers' connections.
	maxConnections = 512
	// followedFor is how long a live page counts as open after its last request.
	followedFor = 5 * time.Second
)

// Options say what a Page needs.
type Options struct {
	Settings
	State *os.Root   // the coordinator's state folder, which keeps the certificate that is made here
	Own   netip.Addr // where others reach the coordinator: the page's name where Address is of all interfaces
	Grid  Grid
	Log   *slog.Logger
	Audit func(audit.Event) // receives logins, refused links and inspections
}

// Page serves browsers. New opens it, Run serves, Close releases it.
type Page struct {
	o         Options
	log       *slog.Logger
	listener  net.Listener
	names     names
	cert      certificate // its get is nil: plain HTTP
	logins    logins
	snapshot  snapshot
	harvests  harvests
	reads     *limiter     // of requests for a page of units, or for one unit
	exports   *limiter     // of downloads of a whole job
	lastShown atomic.Int64 // when a live page was last requested, in Unix milliseconds
}

// New listens.
func New(o Options) (*Page, error) {
	l, err := net.Listen("tcp", o.Address)
	if host, _, splitErr := net.SplitHostPort(o.Address); err != nil && splitErr == nil && o.AnyPort {
		o.Log.Warn("the web UI's default port is unavailable; using a free one", "err", err)
		l, err = net.Listen("tcp", net.JoinHostPort(host, "0"))
	}
	if err != nil {
		return nil, fmt.Errorf("listen for browsers: %w", err)
	}
	p := &Page{o: o, log: o.Log.With("component", "page"), listener: l, logins: newLogins()}
	p.harvests.by = map[jobs.KeyID]harvestAsOf{}
	p.reads, p.exports = newLimiter(maxReads, maxReadsPerUser), newLimiter(maxExports, maxExportsPerUser)
	if p.names, err = namesOf(o.Settings, l.Addr().(*net.TCPAddr).AddrPort(), o.Own); err == nil && p.names.tls {
		p.cert, err = p.openCertificate()
	}
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	p.log.Info("serving the web UI", "url", p.names.base, "address", l.Addr())
	return p, nil
}

// Run serves until ctx ends.
func (p *Page) Run(ctx context.Context) error {
	var secure *tls.Config
	if p.cert.get != nil {
		secure = &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: p.cert.get}
	}
	return program.ServePage(ctx, "the page", p.handler(), netutil.LimitListener(limitHosts(p.listener), maxConnections), secure, p.log)
}

// URL returns where the page is; it lets nobody in.
func (p *Page) URL() string { return p.names.base }

// Followed reports whether a live page is visible in a browser.
func (p *Page) Followed() bool { return time.Since(time.UnixMilli(p.lastShown.Load())) < followedFor }

// Close stops listening where Run was never called. Twice is harmless.
func (p *Page) Close() error {
	return jobs.Ignore(p.listener.Close(), net.ErrClosed)
}
