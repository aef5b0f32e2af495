package plan

import (
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// identity is the manifest's Identity, without the Windows packages of a job that also runs elsewhere. Whether gridctl adds
// those depends on the pool, and must not change the units' seeds.
func (c *Contents) identity() (jobs.Digest, error) {
	m := *c.Manifest
	if len(m.Platforms) > 1 && len(c.Packages(manifest.WindowsPlatform)) > 0 {
		list, err := manifest.EncodeInputs(slices.DeleteFunc(slices.Clone(c.Inputs), func(in manifest.Input) bool {
			return strings.HasPrefix(in.Path, manifest.PackageFolder(manifest.WindowsPlatform))
		}))
		if err != nil {
			return jobs.Digest{}, err
		}
		m.Inputs = jobs.Blob{Digest: jobs.DigestOf(list), Size: int64(len(list))}
	}
	return m.Identity()
}
