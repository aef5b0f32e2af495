package environment

import (
	"path"
	"slices"
)

// publicChannels have packages that anybody can download. A mirror counts if its URL ends in the same name.
var publicChannels = []string{defaultChannel, "bioconda"}

// isPrivate reports whether a package may be confidential. Its URL ends in CHANNEL/PLATFORM/FILE.
func (p lockedPackage) isPrivate() bool {
	return !slices.Contains(publicChannels, path.Base(path.Dir(path.Dir(p.URL))))
}
