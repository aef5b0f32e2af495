//go:build !linux

package records

import "go.etcd.io/bbolt"

// releasePages leaves the mapped file to the system, which drops its pages when it needs the memory.
func releasePages(*bbolt.Tx) error { return nil }
