//go:build !linux

package sandbox

// hidesLowerLayer is false, because only Linux has overlays.
func hidesLowerLayer(string) bool { return false }
