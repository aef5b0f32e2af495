package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"time"

	"idlegrid/jobs"
)

const (
	lookupTimeout = 2 * time.Second
	// maxDNSName leaves room for a port in a token's address.
	maxDNSName = 250
)

var dnsLabels = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*\.?$`)

func isDNSName(name string) bool { return len(name) <= maxDNSName && dnsLabels.MatchString(name) }

// dnsName returns the name that tokens carry beside the coordinator's address, or "" for none. Without a flag it is this
// machine's host name, fully qualified if canonical knows it. A wrong name is harmless, because callers verify the certificate.
func dnsName(ctx context.Context, flag, address string, canonical func(context.Context, string) (string, error)) (string, error) {
	switch {
	case flag == "none" || flag == "" && isLoopback(address):
		return "", nil
	case isDNSName(flag):
		return flag, nil
	case flag != "":
		return "", jobs.Errorf(jobs.Invalid, "--dns-name %.300q: expected a name without a port, such as grid.example.org, or none", flag)
	}
	name, err := os.Hostname()
	if err != nil {
		return "", jobs.WithHint(fmt.Errorf("read this machine's host name: %w", err), "set --dns-name")
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if full, err := canonical(ctx, name); err == nil && strings.HasPrefix(strings.ToLower(full), strings.ToLower(name)+".") {
		name = strings.TrimSuffix(full, ".")
	}
	if label, _, _ := strings.Cut(name, "."); label == "localhost" || !isDNSName(name) {
		return "", nil
	}
	return name, nil
}

func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && (host == "localhost" || net.ParseIP(host).IsLoopback())
}
