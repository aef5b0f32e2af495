package manifest

import (
	"maps"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/jobs/yamlfile"
)

// restartFiles reads the key restart_files. It needs the job's runtime, inputs and checkpoint interval.
func (l *loader) restartFiles(f yamlfile.Field) (entries []string) {
	for _, item := range l.oneOrMany(f) {
		if entry, ok := l.writtenFiles(f.Name, item, `write restart_files: [state.chk, "restart.*"]`); ok {
			entries = append(entries, entry)
		}
	}
	switch j := &l.spec.Job; {
	case len(entries) == 0:
	case j.Runtime == RuntimeWasm:
		l.Wrong(f, "needs a job with a command", "a WebAssembly program saves its state into /checkpoint")
	case j.Checkpoint == NoCheckpoint:
		l.Wrong(f, "has no effect with checkpoint: 0, which turns checkpoints off", "remove one of the two keys")
	default:
		l.noteSharedRestartFile(entries)
	}
	return entries
}

// noteSharedRestartFile warns of a restart file among the shared inputs. It is often left over from a test at home.
func (l *loader) noteSharedRestartFile(entries []string) {
	for _, name := range slices.Sorted(maps.Keys(l.shared)) {
		if slices.ContainsFunc(entries, func(entry string) bool { return EntryMatches(entry, name) }) {
			l.note("%q is both an input and in restart_files, so every unit starts from it", yamlfile.Clip(name))
			return
		}
	}
}

// EntryMatches reports whether an entry of outputs, required_outputs or restart_files names a file. An entry that is not a glob may
// also name one of the file's folders.
func EntryMatches(entry, name string) bool {
	return doublestar.MatchUnvalidated(entry, name) || entry == "." || name == entry || strings.HasPrefix(name, entry+"/")
}
