package sandbox

import (
	"errors"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// placeholderBytes is large, because a script may skip only the files that look complete.
const placeholderBytes = 16 << 20

// fileUse is the first thing that a unit has done with an earlier result, apart from checking for it.
type fileUse int

const (
	notSeen     fileUse = iota
	placed              // The unit has checked for it, and found a placeholder.
	overwritten         // or deleted, or moved out of the way
	contentUsed         // read, updated or appended to
)

// earlierResults finds out whether a unit's result would differ if some of its files existed at its start. Many programs check for
// an output and then overwrite it anyway, as R and cp do, so the check alone proves nothing.
type earlierResults struct {
	uses      map[string]fileUse // by the path in the project
	undecided atomic.Int32       // the files that are neither overwritten nor used; any goroutine may read it
}

func newEarlierResults(names []string) *earlierResults {
	e := &earlierResults{uses: map[string]fileUse{}}
	for _, name := range names {
		e.uses[name] = notSeen
	}
	e.undecided.Store(int32(len(e.uses)))
	return e
}

// record handles a call before it runs. project is WorkDir, or a folder in TempDir.
func (e *earlierResults) record(project, name string, call watchedCall, flags uint64) {
	use, isWatched := e.uses[name]
	if !isWatched || use >= overwritten {
		return
	}
	switch {
	case call.removes || call.creates != 0 || call.opens && flags&unix.O_TRUNC != 0:
		use = overwritten
	case !call.opens || flags&(unix.O_PATH|unix.O_DIRECTORY|unix.O_EXCL) != 0:
		if use == placed || createPlaceholder(path.Join(project, name)) == nil {
			e.uses[name] = placed
			return
		}
		use = contentUsed // Without a placeholder the run proves nothing, and a false warning is better than a lost file.
	case flags&(unix.O_ACCMODE|unix.O_APPEND) == unix.O_WRONLY: // The program truncates it in a later call, as sort does.
		use = overwritten
	default:
		use = contentUsed
	}
	e.uses[name] = use
	e.undecided.Add(-1)
}

// createPlaceholder creates a sparse file that is older than the inputs. It follows no link out of the unit's own folders.
func createPlaceholder(file string) error {
	mount, name, _ := strings.Cut(file[1:], "/")
	root, err := os.OpenRoot("/" + mount)
	if err != nil {
		return err
	}
	defer root.Close() // Nothing is written through it.
	if err := root.MkdirAll(path.Dir(name), 0o700); err != nil {
		return err
	}
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(placeholderBytes), f.Close(), root.Chtimes(name, time.Unix(1, 0), time.Unix(1, 0)))
}

// usedOrSkipped returns the files that the unit has not simply overwritten. A run that was cut short may not have got as far as the first
// trial run, so the files that it has not seen then do not count.
func (e *earlierResults) usedOrSkipped(isCutShort bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(e.uses)), func(name string) bool {
		return e.uses[name] == overwritten || e.uses[name] == notSeen && isCutShort
	})
}
