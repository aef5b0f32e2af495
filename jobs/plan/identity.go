package plan

import (
	"fmt"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// identity is the manifest's Identity without the inputs that gridctl adds by itself, which must not change the units' seeds:
// imported modules, companion files, and the Windows packages of a job that also runs elsewhere.
//
// In a job that reuses results it covers only what all units share, including imported modules. Unit.Key adds the rest.
func (c *Contents) identity() (jobs.Digest, error) {
	m := *c.Manifest
	ignored := func(in manifest.Input) bool {
		switch in.Role {
		case manifest.RolePackage:
			return len(m.Platforms) > 1 && strings.HasPrefix(in.Path, manifest.PackageFolder(manifest.WindowsPlatform))
		case manifest.RoleShared:
			return in.Imported && !m.Reuses() || in.CompanionOf != ""
		default:
			return in.Imported || m.Reuses()
		}
	}
	if m.Reuses() {
		m.Args, m.Env = nil, nil
		if m.IsNative() { // Its program is the command line with placeholders.
			m.Program = jobs.Blob{Digest: jobs.DigestOf(nil)}
		}
	}
	if m.IsPacked() || slices.ContainsFunc(c.Listed, func(in manifest.Input) bool { return ignored(in) || in.CompanionOf != "" }) {
		var err error
		if m.Inputs, err = manifest.SequenceIdentity(c.AllInputs(), ignored); err != nil {
			return jobs.Digest{}, err
		}
	}
	id, err := m.Identity()
	if m.Reuses() { // A program may behave differently with them, so they must change its key.
		id = jobs.DigestOf(fmt.Appendf(id[:], "%d\x00%s", m.UnitCores(), strings.Join(m.Folders, "\x00")))
		for _, v := range m.Region {
			id = jobs.DigestOf(fmt.Appendf(id[:], "%s=%s", v.Name, v.Value))
		}
	}
	return id, err
}
