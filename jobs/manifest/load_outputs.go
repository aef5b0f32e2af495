package manifest

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/jobs/folders"
	"idlegrid/jobs/internal/lazy"
	"idlegrid/jobs/yamlfile"
)

// folderExtension matches no extension, the end of a number as in alpha0.5, and the data formats that are folders.
var folderExtension = lazy.Regexp(`^(|\.\d+|\.(?i:d|dir|zarr|n5|gdb|ms|bp|lance|feat))$`)

// outputs reads the key outputs or required_outputs.
func (l *loader) outputs(f yamlfile.Field) (entries []string) {
	for _, item := range l.oneOrMany(f) {
		entry, hasSlash, ok := l.writtenFiles(f.Name, item, `write outputs: ["*.csv", "plots/**"]`)
		if !ok {
			continue
		}
		if !isGlob(entry) && (hasSlash || folderExtension().MatchString(path.Ext(entry)) || l.dir.isFolder(entry)) {
			// Older agents would return none of a folder's files. They can still run jobs that name only files.
			l.spec.Job.Features = append(l.spec.Job.Features, featureOutputFolders)
		}
		entries = append(entries, entry)
	}
	return entries
}

// writtenFiles reads one entry of a key that names files which units write. It also reports whether the entry ended with a slash.
func (l *loader) writtenFiles(key string, item yamlfile.Field, example string) (entry string, hasSlash, ok bool) {
	text, ok := l.Text(item)
	entry, err := cleanPath(strings.TrimPrefix(text, "/out/"))
	switch {
	case !ok:
	case strings.Contains(text, "${"):
		l.Wrong(item, fmt.Sprintf("has a placeholder, which %s does not support", key), "write * in its place: each unit has its own folder")
	case err != nil || !doublestar.ValidatePattern(entry):
		l.Wrong(item, fmt.Sprintf("%q is not a glob relative to the working directory", yamlfile.Clip(text)), example)
	default:
		return entry, strings.HasSuffix(text, "/"), true
	}
	return "", false, false
}

// detectOutputFolders keeps the job from older agents if its command or scripts create an entry of outputs as a folder, or write
// into it.
func (l *loader) detectOutputFolders() {
	j := &l.spec.Job
	text := strings.Join(j.Args, " ") + "\n" + l.scriptText.String()
	creations := strings.Join(folders.Creations(text), "\n")
	if slices.ContainsFunc(j.Outputs, func(entry string) bool {
		return !isGlob(entry) && (strings.Contains(text, entry+"/") || strings.Contains(creations, entry))
	}) {
		j.Features = append(j.Features, featureOutputFolders)
	}
}
