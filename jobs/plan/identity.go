package plan

import (
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// identity is the manifest's Identity without the inputs that gridctl adds by itself, which must not change the units' seeds:
// imported modules, and the Windows packages of a job that also runs elsewhere.
func (c *Contents) identity() (jobs.Digest, error) {
	m := *c.Manifest
	named := slices.DeleteFunc(slices.Clone(c.Inputs), func(in manifest.Input) bool {
		return in.Imported || len(m.Platforms) > 1 && in.Role == manifest.RolePackage && strings.HasPrefix(in.Path, manifest.PackageFolder(manifest.WindowsPlatform))
	})
	switch len(named) {
	case len(c.Inputs):
	case 0:
		m.Inputs = jobs.Blob{}
	default:
		list, err := manifest.EncodeInputs(named)
		if err != nil {
			return jobs.Digest{}, err
		}
		m.Inputs = jobs.Blob{Digest: jobs.DigestOf(list), Size: int64(len(list))}
	}
	return m.Identity()
}
