package sandbox

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/jobs"
)

const (
	// projectMark lets a program that runs a job's code in a temporary folder name that folder, as the Python client's runner does. It
	// looks up the mark followed by the folder's path. The mark alone suspends the observation.
	projectMark = "/run/grid/project"
	// maxLookups bounds the missing paths, and the folders, that are remembered.
	maxLookups = 1000
)

// watchedCall gives the positions of a system call's arguments.
type watchedCall struct {
	path    uint32
	at      bool // the argument before the path is the folder of a relative path
	flags   uint32
	unless  uint32 // the flags with which the call is not watched
	opens   bool
	removes bool
	creates creation
}

// creation is what a call always creates at its path.
type creation int

const (
	newFile   creation = iota + 1
	newFolder          // mkdir
	newName            // rename, of a file or a folder
)

var watchedCalls = func() map[uint32]watchedCall {
	calls := map[uint32]watchedCall{
		unix.SYS_OPENAT:     {path: 1, at: true, flags: 2, opens: true},
		unix.SYS_NEWFSTATAT: {path: 1, at: true, flags: 3, unless: unix.AT_EMPTY_PATH},
		unix.SYS_STATX:      {path: 1, at: true, flags: 2, unless: unix.AT_EMPTY_PATH},
		unix.SYS_OPENAT2:    {path: 1, at: true}, unix.SYS_FACCESSAT: {path: 1, at: true}, unix.SYS_FACCESSAT2: {path: 1, at: true},
		unix.SYS_EXECVE: {}, unix.SYS_CHDIR: {}, unix.SYS_GETDENTS64: {}, unix.SYS_UNLINKAT: {path: 1, at: true, removes: true},
		unix.SYS_MKDIRAT:  {path: 1, at: true, creates: newFolder},
		unix.SYS_RENAMEAT: {path: 3, at: true, creates: newName}, unix.SYS_RENAMEAT2: {path: 3, at: true, creates: newName},
	}
	if runtime.GOARCH == "amd64" { // arm64 lacks these calls, and their constants.
		const open, stat, lstat, access, rename, mkdir, creat, unlink = 2, 4, 6, 21, 82, 83, 85, 87
		maps.Copy(calls, map[uint32]watchedCall{
			open: {flags: 1, opens: true}, stat: {}, lstat: {}, access: {}, unlink: {removes: true},
			rename: {path: 1, creates: newName}, mkdir: {creates: newFolder}, creat: {creates: newFile},
		})
	}
	return calls
}()

// interest is what a unit has shown about a missing path. A higher one overrules a lower.
type interest int

const (
	resolved  interest = iota + 1 // it examined the path without following a link, as SQLite does before it opens one
	checked                       // it tested whether the path exists
	wanted                        // it tried to read or extend the file
	discarded                     // it tried to delete the file before it wanted the contents
)

// lookups turns a unit's system calls into a jobs.Observation.
type lookups struct {
	seen       jobs.Observation
	started    time.Time
	project    string
	suspended  bool
	missing    map[string]interest
	examined   map[string]bool // the folders whose listing is recorded, or needs no record
	hasModules map[string]bool // by folder
	earlier    *earlierResults // If it is set, it receives the calls for paths.
	// byAbsolutePath has the folders whose last opening was by an absolute path.
	byAbsolutePath map[string]bool
	text           [unix.PathMax]byte
}

func newLookups(project string, earlier *earlierResults) lookups {
	const tick = 10 * time.Millisecond // The times of files can be that much behind.
	return lookups{
		started: time.Now().Add(-tick), project: project, earlier: earlier,
		missing: map[string]interest{}, examined: map[string]bool{}, hasModules: map[string]bool{}, byAbsolutePath: map[string]bool{},
	}
}

func (l *lookups) record(n *notification) {
	call := watchedCalls[n.call]
	if n.call == unix.SYS_GETDENTS64 {
		l.addListing(n.pid, readLink(n.pid, fmt.Sprint("fd/", int32(n.args[0]))))
		return
	}
	name := l.readPath(n.pid, n.args[call.path])
	isAbsolute := path.IsAbs(name)
	switch project, isMark := strings.CutPrefix(name, projectMark); {
	case isMark:
		if l.suspended = project == ""; project != l.project && path.Dir(project) == TempDir {
			*l = newLookups(project, l.earlier)
		}
		return
	case name == "":
		return
	case isAbsolute:
	case call.at && int32(n.args[call.path-1]) != unix.AT_FDCWD:
		name = readLink(n.pid, fmt.Sprint("fd/", int32(n.args[call.path-1]))) + "/" + name
	default:
		name = readLink(n.pid, "cwd") + "/" + name
	}
	relative, ok := l.inProject(name)
	if !ok {
		return
	}
	flags := n.args[call.flags]
	if l.earlier != nil {
		l.earlier.record(l.project, relative, call, flags)
		return
	}
	if call.creates != 0 || call.opens && flags&unix.O_CREAT != 0 {
		l.addWrite(name, relative, call.creates)
	}
	if call.creates != 0 || call.opens && flags&(unix.O_TRUNC|unix.O_EXCL) != 0 { // The unit does not look for an existing file.
		return
	}
	if call.opens && flags&unix.O_DIRECTORY != 0 && len(l.byAbsolutePath) < maxLookups {
		l.byAbsolutePath[relative] = isAbsolute
	}
	switch name = path.Clean(name); {
	case !errors.Is(unix.Access(name, unix.F_OK), unix.ENOENT):
	case strings.HasPrefix(name, InputDir+"/"): // The folder is read-only, so the path cannot be an output.
		l.addMissing(relative, wanted)
	default:
		l.addMissing(relative, call.interest(relative, flags, l.missing[relative]))
	}
}

// interest returns the meaning of a call for a missing path, or 0. Appending or updating after a check is how programs write a new file.
func (c watchedCall) interest(name string, flags uint64, earlier interest) interest {
	extends := flags&unix.O_APPEND != 0 || flags&unix.O_CREAT != 0 && flags&unix.O_RDWR != 0
	extends = extends && path.Ext(name) != ".log" && path.Ext(name) != ".lock"
	switch {
	case c.removes && earlier < wanted:
		return discarded
	case !c.opens && c.flags > 0 && flags&unix.AT_SYMLINK_NOFOLLOW != 0:
		return resolved
	case !c.opens:
		return checked
	case flags&(unix.O_ACCMODE|unix.O_CREAT|unix.O_DIRECTORY|unix.O_PATH) == unix.O_RDONLY, extends && earlier < checked:
		return wanted
	case flags&unix.O_WRONLY != 0:
		return 0
	}
	return checked
}

// readPath returns "" if the unit's memory is unreadable.
func (l *lookups) readPath(pid uint32, address uint64) string {
	for _, size := range []int{256, len(l.text)} { // Most paths are short.
		local := unix.Iovec{Base: &l.text[0]}
		local.SetLen(size)
		n, err := unix.ProcessVMReadv(int(pid), []unix.Iovec{local}, []unix.RemoteIovec{{Base: uintptr(address), Len: size}}, 0)
		if err != nil {
			l.seen.Partial = l.seen.Partial || !errors.Is(err, unix.EFAULT) && !errors.Is(err, unix.ESRCH)
			return ""
		}
		if name, _, ends := bytes.Cut(l.text[:n], []byte{0}); ends {
			return string(name)
		}
	}
	return ""
}

// readLink returns the target of a process's link in /proc, or "" if the process or the descriptor does not exist.
func readLink(pid uint32, name string) string {
	target, _ := os.Readlink(fmt.Sprintf("/proc/%d/%s", pid, name))
	return target
}

func (l *lookups) inProject(name string) (relative string, ok bool) {
	relative, ok = strings.CutPrefix(path.Clean(name)+"/", l.project+"/")
	if !ok && l.project == WorkDir { // The working directory shows the same inputs.
		relative, ok = strings.CutPrefix(relative, InputDir+"/")
	}
	return path.Clean(relative), ok && !l.suspended && !strings.Contains(relative, "__pycache__/") && !strings.Contains(relative, "/__init__.")
}

func (l *lookups) addMissing(name string, shown interest) {
	switch {
	case shown == 0:
		return
	case l.missing[name] != 0:
	case len(l.missing) >= maxLookups && (shown != wanted || len(l.missing) >= 2*maxLookups): // Checks must not crowd out reads.
		l.seen.Partial = true
		return
	default:
		l.seen.Missing = append(l.seen.Missing, name)
	}
	l.missing[name] = max(l.missing[name], shown)
}

// addWrite records the folder of a new path, if that folder is missing. Many programs create a folder only after such a failure, so a
// call that creates it removes the record.
func (l *lookups) addWrite(name, relative string, creates creation) {
	folder := path.Dir(relative)
	if strings.HasSuffix(name, "/") && creates != newFolder { // as in mv a.txt reports/
		folder = relative
	}
	switch {
	case strings.HasPrefix(path.Clean(name), InputDir+"/"): // The write would also fail with the folder.
	case !errors.Is(unix.Access(path.Join(l.project, folder), unix.F_OK), unix.ENOENT):
		if creates == newFolder || creates == newName {
			l.seen.Unwritable = slices.DeleteFunc(l.seen.Unwritable, func(missing string) bool { return missing == relative })
		}
	case slices.Contains(l.seen.Unwritable, folder):
	case len(l.seen.Unwritable) == maxLookups:
		l.seen.Partial = true
	default:
		l.seen.Unwritable = append(l.seen.Unwritable, folder)
	}
}

// addListing records a folder at its first listing, unless the unit has written all files in it.
func (l *lookups) addListing(pid uint32, folder string) {
	name, ok := l.inProject(folder)
	if !ok || l.examined[name] || l.isImport(pid, name) || isCompanionSearch(pid, folder) {
		return
	}
	if len(l.examined) == maxLookups {
		l.seen.Partial = true
		return
	}
	l.examined[name] = true
	entries, err := os.ReadDir(folder)
	seen, isOwn := map[string]int{}, len(entries) > 0
	for _, e := range entries {
		if kind, visible := jobs.EntryKind(e); visible {
			seen[kind]++
		}
		if isOwn {
			info, err := os.Stat(path.Join(folder, e.Name()))
			isOwn = err == nil && !info.IsDir() && !info.ModTime().Before(l.started)
		}
	}
	if err == nil && !isOwn {
		l.seen.Listed = append(l.seen.Listed, jobs.Listing{Folder: name, Seen: seen})
	}
}

// isImport reports whether Python lists a folder to find a module. It does so by the absolute path.
func (l *lookups) isImport(pid uint32, name string) bool {
	if !l.byAbsolutePath[name] || !strings.HasPrefix(path.Base(readLink(pid, "exe")), "python") {
		return false
	}
	if _, known := l.hasModules[name]; !known {
		l.hasModules[name] = name == "." || slices.ContainsFunc([]string{"*.py", "*/*.py", "*/*/*.py"}, func(pattern string) bool {
			modules, _ := fs.Glob(os.DirFS(path.Join(l.project, name)), pattern) // The pattern is valid.
			return len(modules) > 0
		})
	}
	return l.hasModules[name]
}

// isCompanionSearch reports whether GDAL lists the folder of a file that it has open. It looks for companion files, which are sent.
func isCompanionSearch(pid uint32, folder string) bool {
	descriptors, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid)) // A process that has ended has none.
	return slices.ContainsFunc(descriptors, func(e fs.DirEntry) bool { return path.Dir(readLink(pid, "fd/"+e.Name())) == folder }) &&
		strings.Contains(string(readProcFile(fmt.Sprint(pid), "maps")), "/libgdal")
}

// observation returns what was seen, with the wanted files first. It leaves out the inputs that the unit has deleted. A file that it
// has only checked and then written, as many programs do with their outputs, is not Missing but Rewritten.
func (l *lookups) observation() jobs.Observation {
	exists := func(folder, name string) bool { return unix.Access(path.Join(folder, name), unix.F_OK) == nil }
	l.seen.Missing = slices.DeleteFunc(l.seen.Missing, func(name string) bool {
		shown := l.missing[name]
		if shown == discarded || l.project == WorkDir && exists(InputDir, name) {
			return true
		}
		info, err := os.Stat(path.Join(l.project, name))
		if shown == checked && err == nil && info.Mode().IsRegular() {
			l.seen.Rewritten = append(l.seen.Rewritten, name)
		}
		return shown < wanted && err == nil
	})
	// A folder can also appear as a link, or inside a renamed folder.
	l.seen.Unwritable = slices.DeleteFunc(l.seen.Unwritable, func(name string) bool { return exists(l.project, name) })
	slices.SortStableFunc(l.seen.Missing, func(a, b string) int { return int(max(l.missing[b], checked) - max(l.missing[a], checked)) })
	for _, name := range l.seen.Missing {
		if l.missing[name] == wanted {
			l.seen.Opened++
		}
	}
	return l.seen
}
