//go:build !windows

package policy

// registryValues returns nothing: only Windows has a registry.
func registryValues(string) []file { return nil }
