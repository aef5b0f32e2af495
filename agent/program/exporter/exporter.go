// Package exporter is how a daemon is seen by Prometheus: a page over plain HTTP, which whoever reaches its address may
// read, and the table of its metrics in the docs.
package exporter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"idlegrid/jobs"
)

// maxScrapes bounds the scrapes at a time: one Prometheus makes one, a pair two.
const maxScrapes = 4

// Listen opens the address of a page.
func Listen(address string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, jobs.WithHint(fmt.Errorf("listen for metrics on %s: %w", address, err), "another program may have the port; name another with --metrics")
	}
	return l, nil
}

// Close closes the listener of a page. There may be none, and Serve may have closed it.
func Close(l net.Listener) error {
	if l == nil {
		return nil
	}
	return jobs.Ignore(l.Close(), net.ErrClosed)
}

// NewRegistry returns a registry that has which build this is, and with process what is known of every process and of
// Go's.
func NewRegistry(process bool) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewBuildInfoCollector())
	if process {
		r.MustRegister(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), collectors.NewGoCollector())
	}
	return r
}

// Serve shows the page at /metrics until ctx ends, and closes l. What cannot be collected is missing there and in the log.
func Serve(ctx context.Context, l net.Listener, g prometheus.Gatherer, log *slog.Logger) error {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(g, promhttp.HandlerOpts{
		ErrorHandling: promhttp.ContinueOnError, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn), MaxRequestsInFlight: maxScrapes,
	}))
	server := &http.Server{
		Handler: mux, ReadHeaderTimeout: 10 * time.Second, WriteTimeout: 30 * time.Second, IdleTimeout: 5 * time.Minute, MaxHeaderBytes: 16 << 10,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	done := make(chan error, 1)
	go func() { done <- server.Serve(l) }()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = server.Close()
		err = errors.Join(err, jobs.Ignore(<-done, http.ErrServerClosed))
	}
	if err != nil {
		return fmt.Errorf("serve metrics: %w", err)
	}
	return nil
}
