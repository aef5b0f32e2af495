//go:build !windows

package main

var systemProbes = map[string]func(prober){"paths": prober.pathLengths}
