package operate

import (
	"net"
	"net/url"
	"testing"
)

func TestTunnelCommand(t *testing.T) {
	for _, c := range []struct{ link, local, coordinator, want string }{
		{"http://127.0.0.1:7746/enter", "10.0.0.2", "10.0.0.1", "ssh -L 7746:127.0.0.1:7746 10.0.0.1"},
		{"http://[::1]:40000/enter", "fd00::2", "fd00::1", "ssh -L 40000:[::1]:40000 fd00::1"},
		{"https://localhost/enter", "10.0.0.2", "10.0.0.1", "ssh -L 443:localhost:443 10.0.0.1"},
		{"http://127.0.0.1:7746/enter", "10.0.0.1", "10.0.0.1", ""},
		{"http://127.0.0.1:7746/enter", "127.0.0.1", "127.0.1.1", ""},
		{"https://grid.example/enter", "10.0.0.2", "10.0.0.1", ""},
	} {
		link, err := url.Parse(c.link)
		if err != nil {
			t.Fatal(err)
		}
		if got := tunnelCommand(link, &net.TCPAddr{IP: net.ParseIP(c.local)}, &net.TCPAddr{IP: net.ParseIP(c.coordinator)}); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
