package program

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"idlegrid/jobs"
)

// PageEndTimeout bounds the time that open requests get when ServePage ends.
const PageEndTimeout = time.Second

// ServePage serves a web UI until ctx ends. name is for errors. Without a TLS configuration, it uses plain HTTP.
func ServePage(ctx context.Context, name string, handler http.Handler, l net.Listener, secure *tls.Config, log *slog.Logger) error {
	server := &http.Server{
		Handler: handler, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, WriteTimeout: 30 * time.Second,
		IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug), TLSConfig: secure,
	}
	done := make(chan error, 1)
	if secure == nil {
		go func() { done <- server.Serve(l) }()
	} else {
		go func() { done <- server.ServeTLS(l, "", "") }()
	}
	select {
	case err := <-done:
		return fmt.Errorf("serve %s: %w", name, err)
	case <-ctx.Done():
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), PageEndTimeout)
	defer cancel()
	err := server.Shutdown(ending)
	if err != nil {
		err = server.Close() // This cuts off the remaining readers.
	}
	return errors.Join(err, jobs.Ignore(<-done, http.ErrServerClosed))
}
