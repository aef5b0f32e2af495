// Package rpc carries calls and gossip streams between peers: one TCP port, TLS first, then gRPC or gossip by
// ALPN. It turns error kinds into status codes and back, and has the one table of the methods that each role may call.
//
//	           ┌ Listener: accept, TLS handshake, caps ┐        "h2"  ┌ grpc.Server: recover, ToStatus ┐
//	TCP port ──┤                                       ├──────────────┤                                ├─ handler: Allow(ctx, method)
//	           └───────────────────────────────────────┘  └ gossip ─── chan net.Conn                   ┘
//
// A handler sees the caller's identity from the TLS handshake, and the table denies every call that it does not list. A client without
// a valid certificate can use only bounded resources: connections are limited for each address and in total, and handshakes in
// number and duration. Callers see only errors of package jobs.
//
// The package does not authorise calls by itself. The client writes the path that an interceptor sees, so that path cannot be trusted, and
// each handler calls Allow with its own name. The handler also checks whether a job belongs to the caller.
//
// # Busy and silent peers
//
// RetryBusy repeats a call that a peer refuses at one of its limits, after random pauses of up to 2 s (maxBusyPause). If a connection
// breaks during a call, only the methods that read, or that store something under its digest, are repeated (repeatable).
//
// A WatchedConn pings its peer while an answer is outstanding. The call fails if no byte arrives within the caller's limit, which is 5 s
// in gridctl (connection.CallTimeout). A peer that answers pings but not the call gets a minute (slowTimeout).
//
// # The connections of a login
//
// A peer limits the connections of a login, and commands can wait for hours. If they kept their connections, those beyond the limit would
// never get one. A Dialer with DialOptions.SharedIdentity therefore has one connection to a peer, and closes it between two calls when
// its turn is over (share.go). The cost is that a waiting command repeats its TLS handshakes. A turn lasts:
//
//   - 10 to 20 s through the relay (longTurn);
//   - a minute longer with a peer that allows many connections (turnExtension);
//   - 0.2 to 0.4 s if the peer has refused a connection in the last five minutes (shortTurn, crowdedFor).
package rpc
