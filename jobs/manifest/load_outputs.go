package manifest

import (
	"fmt"
	"path"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/jobs/yamlfile"
)

// outputs reads the key outputs or required_outputs.
func (l *loader) outputs(f yamlfile.Field) (entries []string) {
	for _, item := range l.oneOrMany(f) {
		text, ok := l.Text(item)
		if !ok {
			continue
		}
		entry, err := cleanPath(strings.TrimPrefix(text, "/out/"))
		endsInSlash := strings.HasSuffix(text, "/")
		switch {
		case strings.Contains(text, "${"):
			l.Wrong(item, fmt.Sprintf("has a placeholder, which %s does not support", f.Name), "write * in its place: each unit has its own folder")
			continue
		case err != nil || !doublestar.ValidatePattern(entry):
			l.Wrong(item, fmt.Sprintf("%q is not a glob relative to the working directory", yamlfile.Clip(text)), `write outputs: ["*.csv", "plots/**"]`)
			continue
		case !isGlob(entry) && (endsInSlash || path.Ext(entry) == "" || l.dir.isFolder(entry)):
			// Older agents would return none of a folder's files. They can still run jobs that name only files.
			l.spec.Job.Features = append(l.spec.Job.Features, featureOutputFolders)
		}
		entries = append(entries, entry)
	}
	return entries
}
