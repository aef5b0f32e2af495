// Package rpc carries calls and gossip streams between peers: one TCP port, TLS first, then gRPC or gossip by
// ALPN. It turns error kinds into status codes and back, and holds the one table of who may call what.
//
//	           ┌ Listener: accept, TLS handshake, caps ┐        "h2"  ┌ grpc.Server: recover, ToStatus ┐
//	TCP port ──┤                                       ├──────────────┤                                ├─ handler: Allow(ctx, method)
//	           └───────────────────────────────────────┘  └ gossip ─── chan net.Conn                   ┘
//
// What it promises: a handler sees the caller that the TLS handshake proved, and the table denies whatever it
// does not list. What a stranger can make a peer hold is bounded: connections by address and in all, and
// handshakes by number and time. Callers see errors of package jobs only.
//
// What it does not do: authorise by itself. Interceptors see the path that the client wrote, and have been
// fooled by that; so each handler asks Allow with its own name. Whether a job is the caller's own is the
// handler's to know.
//
// # Busy and silent peers
//
// RetryBusy repeats a call that a peer refuses at one of its limits, after random pauses of up to 2 s (maxBusyPause). If a connection
// breaks during a call, only the methods that read, or that store something under its digest, are repeated (repeatable).
//
// A WatchedConn pings its peer while an answer is outstanding. The call fails if no byte arrives within the caller's limit, which is 5 s
// in gridctl (gridclient.CallTimeout). A peer that answers pings but not the call gets a minute (slowTimeout).
//
// # The connections of a login
//
// A peer limits the connections of a login, and commands can wait for hours. If they kept their connections, those beyond the limit would
// never get one. A Dialer with DialOptions.SharedIdentity therefore has one connection to a peer, and closes it between two calls when
// its turn is over (share.go). The cost is that a waiting command repeats its TLS handshakes. A turn lasts:
//
//   - 10 to 20 s with an older peer or the relay (longTurn);
//   - a minute longer with a peer that allows many connections (turnExtension);
//   - 0.2 to 0.4 s if the peer has refused a connection in the last five minutes (shortTurn, crowdedFor).
package rpc
