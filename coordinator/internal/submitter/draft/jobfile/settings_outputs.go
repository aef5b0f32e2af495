package jobfile

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// outputs reads the key outputs or required_outputs.
func (l *settingLoader) outputs(f yamlfile.Field) (entries []string) {
	for _, item := range l.oneOrMany(f) {
		if entry, ok := l.writtenFiles(f.Name, item, `write outputs: ["*.csv", "plots/**"]`); ok {
			entries = append(entries, entry)
		}
	}
	return entries
}

// writtenFiles reads one entry of a key that names files which units write.
func (l *settingLoader) writtenFiles(key string, item yamlfile.Field, example string) (entry string, ok bool) {
	text, ok := l.Text(item)
	entry, err := l.cleanPath(strings.TrimPrefix(text, "/out/"))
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

// restartFiles reads the key restart_files. It needs the job's runtime and checkpoint interval.
func (l *settingLoader) restartFiles(f yamlfile.Field, shared iter.Seq[string]) (entries []string) {
	for _, item := range l.oneOrMany(f) {
		if entry, ok := l.writtenFiles(f.Name, item, `write restart_files: [state.chk, "restart.*"]`); ok {
			entries = append(entries, entry)
		}
	}
	switch j := &l.spec.Job; {
	case len(entries) == 0:
	case j.Runtime == manifest.RuntimeWasm:
		l.Wrong(f, "needs a job with a command", "a WebAssembly program saves its state into /checkpoint")
	case j.Checkpoint == manifest.NoCheckpoint:
		l.Wrong(f, "has no effect with checkpoint: 0, which turns checkpoints off", "remove one of the two keys")
	default:
		l.noteSharedRestartFile(entries, shared)
	}
	return entries
}

// noteSharedRestartFile warns of a restart file among the shared inputs. It is often left over from a test at home.
func (l *settingLoader) noteSharedRestartFile(entries []string, shared iter.Seq[string]) {
	for _, name := range slices.Sorted(shared) {
		if slices.ContainsFunc(entries, func(entry string) bool { return manifest.EntryMatches(entry, name) }) {
			l.note("%q is both an input and in restart_files, so every unit starts from it", yamlfile.Clip(name))
			return
		}
	}
}
