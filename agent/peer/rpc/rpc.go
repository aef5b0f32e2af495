package rpc

import "time"

const (
	// protocolGRPC and protocolGossip are the ALPN names. TLS itself drops a client that offers neither.
	protocolGRPC   = "h2"
	protocolGossip = "idlegrid-gossip/1"

	// handshakeTimeout bounds TLS and, after it, HTTP/2 settings: slow enough for a busy PC, fast enough that
	// half-open connections do not pile up.
	handshakeTimeout = 10 * time.Second

	// maxMessage is gRPC's own default, which both sides rely on: whatever is larger travels as a stream.
	maxMessage = 4 << 20

	// maxHeaders bounds what HTTP/2 headers and trailers may make us hold; see maxErrorText.
	maxHeaders = 16 << 10
)
