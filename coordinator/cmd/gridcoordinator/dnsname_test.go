package main

import (
	"context"
	"os"
	"strings"
	"testing"
)

func TestDNSName(t *testing.T) {
	host, err := os.Hostname()
	if err != nil || strings.HasPrefix(host, "localhost") {
		t.Skipf("this machine has no name: %v", err)
	}
	for _, c := range []struct{ flag, address, canonical, want string }{
		{"", ":7745", host + ".example.org.", host + ".example.org"},
		{"", ":7745", "localhost.", host},
		{"", "127.0.0.1:0", host + ".example.org.", ""},
		{"none", ":7745", host + ".example.org.", ""},
		{"grid.example.org", "127.0.0.1:0", "", "grid.example.org"},
	} {
		got, err := dnsName(t.Context(), c.flag, c.address, func(context.Context, string) (string, error) { return c.canonical, nil })
		if got != c.want || err != nil {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}
