package manifest

import (
	"fmt"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/jobs/yamlfile"
)

// outputs reads the key outputs or required_outputs.
func (l *loader) outputs(f yamlfile.Field) (entries []string) {
	for _, item := range l.oneOrMany(f) {
		if entry, ok := l.writtenFiles(f.Name, item, `write outputs: ["*.csv", "plots/**"]`); ok {
			entries = append(entries, entry)
		}
	}
	return entries
}

// writtenFiles reads one entry of a key that names files which units write.
func (l *loader) writtenFiles(key string, item yamlfile.Field, example string) (entry string, ok bool) {
	text, ok := l.Text(item)
	entry, err := cleanPath(strings.TrimPrefix(text, "/out/"))
	switch {
	case !ok:
	case strings.Contains(text, "${"):
		l.Wrong(item, fmt.Sprintf("has a placeholder, which %s does not support", key), "write * in its place: each unit has its own folder")
	case err != nil || !doublestar.ValidatePattern(entry):
		l.Wrong(item, fmt.Sprintf("%q is not a glob relative to the working directory", yamlfile.Clip(text)), example)
	default:
		return entry, true
	}
	return "", false
}
