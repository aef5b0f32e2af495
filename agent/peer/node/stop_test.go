package node

import (
	"crypto/tls"
	"testing"
	"time"

	"idlegrid/agent/peer/identity"
)

// A PC may fall asleep after its TLS handshake, before it has sent the HTTP/2 preface.
func TestHalfOpenConnectionDoesNotDelayAStop(t *testing.T) {
	inPool(t, func(p *pool) {
		n, stop := p.serve(1, p.folder())
		raw, err := p.net.Host("10.0.0.2").Dial(p.t.Context(), firstAddress)
		p.must(err)
		defer raw.Close()
		config := identity.ClientTLS(n.Identity(), n.Identity().Root, n.ID(), nil)
		config.NextProtos = []string{"h2"}
		_, err = tls.Client(raw, config).Read(make([]byte, 1)) // The server's settings show that gRPC has the connection.
		p.must(err)
		began := time.Now()
		if stop(); time.Since(began) > 2*stopTimeout {
			p.t.Errorf("the node waited %s for the silent peer", time.Since(began))
		}
	})
}
