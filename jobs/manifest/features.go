package manifest

import "slices"

// An older agent ignores fields that it does not know. Each field that changes what a unit does is therefore named by a
// feature, which makes such an agent skip the job.
const (
	featureFirst   = "first"
	featureOutputs = "outputs"
	featureRoles   = "roles"
	featureSeed    = "seed"
	featureRerun   = "rerun"

	featureRequiredOutputs = "required-outputs"
	featureImports         = "imports"
	FeatureReuse           = "reuse"  // a unit's seed derives from its own command and files
	FeatureSubset          = "subset" // see Table.Subset
	FeaturePacked          = "packed" // see Index
	featureAvoid           = "avoid"
	FeatureConfidential    = "confidential" // see Group
	featureCompanions      = "companions"   // see Input.CompanionOf
	featureRestartFiles    = "restart-files"
	featureRegion          = "region" // see Manifest.Region and Manifest.Needs
	FeatureSharedUnitFiles = "shared-unit-files"
	featureStartFolder     = "start-folder"
	featureAbsolutePath    = "absolute-path"

	// Only stored jobs name these. An unknown name would make such a job unsupported, and change its seeds.
	featureRedirect      = "redirect"
	featureOutputFolders = "output-folders"
	featureFolders       = "folders"
)

// HasRestartFiles reports whether a built job has RestartFiles. The public manifest of a confidential job omits their names.
func (m *Manifest) HasRestartFiles() bool { return slices.Contains(m.Features, featureRestartFiles) }

// SharesUnitFiles reports whether every unit also gets the inputs with RolePerUnit. They keep that role, because the seeds depend on it.
func (m *Manifest) SharesUnitFiles() bool { return slices.Contains(m.Features, FeatureSharedUnitFiles) }

// RoleOf returns the role that an input has for the job's units.
func (m *Manifest) RoleOf(in Input) Role {
	if in.Role == RolePerUnit && m.SharesUnitFiles() {
		return RoleShared
	}
	return in.Role
}

// knownFeatures reports for each feature of this build whether the job uses it.
func (m *Manifest) knownFeatures(inputs []Input) map[string]bool {
	return map[string]bool{
		featureFirst:    m.First != 0,
		featureOutputs:  len(m.Outputs) > 0,
		featureRoles:    slices.ContainsFunc(inputs, func(in Input) bool { return in.Role != RoleShared }),
		featureSeed:     m.Seed != 0,
		featureRerun:    m.Rerun != nil,
		featureRedirect: slices.Contains(m.Features, featureRedirect),

		featureRequiredOutputs: len(m.RequiredOutputs) > 0,
		featureOutputFolders:   slices.Contains(m.Features, featureOutputFolders),
		featureFolders:         slices.Contains(m.Features, featureFolders),
		featureImports:         slices.ContainsFunc(inputs, func(in Input) bool { return in.Imported }),
		FeatureReuse:           m.Reuses(),
		FeatureSubset:          m.IsSubset(),
		FeaturePacked:          m.IsPacked(),
		featureAvoid:           len(m.Avoid) > 0,
		FeatureConfidential:    m.Group != nil,
		featureCompanions:      slices.ContainsFunc(inputs, func(in Input) bool { return in.CompanionOf != "" }),
		featureRestartFiles:    len(m.RestartFiles) > 0,
		featureRegion:          m.dependsOnRegion(),
		FeatureSharedUnitFiles: m.SharesUnitFiles(),
		featureStartFolder:     m.StartFolder != "",
		featureAbsolutePath:    m.AbsolutePath != "",
	}
}

// NameFeatures sets Features from the fields and input roles that the job uses.
func (m *Manifest) NameFeatures(inputs []Input) {
	var used []string
	for name, uses := range m.knownFeatures(inputs) {
		if uses {
			used = append(used, name)
		}
	}
	slices.Sort(used)
	m.Features = append(m.unknownFeatures(), used...)
}

func (m *Manifest) unknownFeatures() (unknown []string) {
	known := m.knownFeatures(nil)
	for _, name := range m.Features {
		if _, ok := known[name]; !ok {
			unknown = append(unknown, name)
		}
	}
	return unknown
}
